/** The light or dark theme. It follows the system until the user chooses one. */
import { Store } from './store.ts'

const prefersDark = matchMedia('(prefers-color-scheme: dark)')
const wanted = () => localStorage.getItem('theme') ?? (prefersDark.matches ? 'dark' : 'light')

export const theme = new Store('')

function apply(): void {
  document.documentElement.dataset.theme = wanted()
  theme.value = wanted()
}

export function toggleTheme(): void {
  localStorage.setItem('theme', theme.value === 'dark' ? 'light' : 'dark')
  apply()
}

prefersDark.addEventListener('change', apply)
apply()
