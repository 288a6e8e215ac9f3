/** Returns the anchor that GitHub derives from a heading. The site uses it too, so links work in both. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w\- ]/g, '')
    .replaceAll(' ', '-')
}
