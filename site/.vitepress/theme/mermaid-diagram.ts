/** Draws a `mermaid` block in the browser, and again when the colour scheme changes. */
import { useData } from 'vitepress'
import { defineComponent, h, onMounted, ref, watch } from 'vue'

let drawings = 0

export const MermaidDiagram = defineComponent({
  props: { encodedSource: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData()
    const svg = ref('')
    const draw = async () => {
      const { default: mermaid } = await import('mermaid')
      mermaid.initialize({ startOnLoad: false, theme: isDark.value ? 'dark' : 'neutral' })
      svg.value = (await mermaid.render(`diagram-${drawings++}`, decodeURIComponent(props.encodedSource))).svg
    }
    onMounted(() => watch(isDark, draw, { immediate: true }))
    return () => h('figure', { class: 'diagram', innerHTML: svg.value })
  },
})
