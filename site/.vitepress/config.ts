/** Configures VitePress to render the repository's Markdown as GitHub does, with the same anchors. */
import { defineConfig } from 'vitepress'
import { sidebar } from '../pages.ts'

/** Returns the anchor that GitHub gives a heading. */
const slugify = (heading: string) =>
  heading
    .toLowerCase()
    .replace(/[^\w\- ]/g, '')
    .replaceAll(' ', '-')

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
    anchor: { slugify },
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
        miniSearch: {
          searchOptions: {
            // Most searches are for a task. This function is sent to the browser, so it can use no imports.
            boostDocument: (id: string) => {
              if (/\/(?:internals|decisions|formats)\/|ARCHITECTURE|CONTRIBUTING|CHANGELOG/.test(id))
                return 0.3
              return id.includes('/reference/') ? 0.7 : 1
            },
          },
        },
      },
    },
  },
})
