/** Configures VitePress to render the repository's Markdown as GitHub does, with the same anchors. */
import { defineConfig } from 'vitepress'
import { anchorOf } from '../anchor.ts'
import { sidebar } from '../pages.ts'

export default defineConfig({
  title: 'Loggerhead',
  description: 'A Kafka broker for people who build on Node',
  lang: 'en-GB',
  srcDir: '.build/pages',
  cacheDir: '.build/cache',
  outDir: 'dist',
  ignoreDeadLinks: 'localhostLinks',
  transformHead: ({ siteData }) => [['link', { rel: 'icon', href: `${siteData.base}logo.svg` }]],
  // Mermaid is large, but only pages with a diagram load it.
  vite: { build: { chunkSizeWarningLimit: 5_000 } },
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: anchorOf },
    languageAlias: { mjs: 'js', env: 'dotenv' },
    config(markdown) {
      const { rules } = markdown.renderer
      const { fence, code_inline: codeSpan } = rules
      // Without `v-pre`, Vue would evaluate `{{ }}` in a code span.
      rules.code_inline = (...args) => codeSpan!(...args).replace('<code', '<code v-pre')
      rules.fence = (tokens, index, ...rest) => {
        const { info, content } = tokens[index]!
        if (info !== 'mermaid') return fence!(tokens, index, ...rest)
        return `<MermaidDiagram encoded-source="${encodeURIComponent(content)}" />`
      }
    },
  },
  themeConfig: {
    logo: '/logo.svg',
    nav: [
      { text: 'All pages', link: '/docs/' },
      { text: 'Configuration', link: '/docs/reference/configuration' },
      { text: 'Troubleshooting', link: '/docs/troubleshooting' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: sidebar().map((group, index) => ({ ...group, collapsed: index > 0 })),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        // These functions are sent to the browser as text, so they can use nothing from outside.
        miniSearch: {
          options: {
            // Drops filler words, and the endings that would keep "upgrading" from matching "upgrade".
            processTerm: (word: string) =>
              /^(?:an?|the|to|of|in|is|do|i|my|how|what|much|many)$/i.test(word)
                ? null
                : word.toLowerCase().replace(/(?<=\w{3})(?:ing|ed|es|e|s)$/, ''),
          },
          searchOptions: {
            // With looser matching, long tables would outrank every guide.
            fuzzy: (term: string) => (term.length > 6 ? 1 : 0),
            prefix: (_: string, index: number, terms: string[]) => index === terms.length - 1,
            // Most searches are for a task.
            boostDocument: (id: string) => {
              if (/\/(?:internals|decisions|formats)\/|ARCHITECTURE|CONTRIBUTING|CHANGELOG/.test(id))
                return 0.3
              return id.includes('/reference/') ? 0.6 : 1
            },
          },
        },
      },
    },
  },
})
