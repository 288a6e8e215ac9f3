/** Icons as strokes on a grid of 20 by 20. They only decorate: a text beside them says what they mean. */

const PATHS = {
  overview: 'M2.5 10.5h3l2-6 4.5 11 2-5h3.5',
  topics: 'M10 3l7 3.5-7 3.5-7-3.5zM3 10l7 3.5 7-3.5M3 13.5l7 3.5 7-3.5',
  records: 'M7 5h10M7 10h10M7 15h6M3.3 5h.1M3.3 10h.1M3.3 15h.1',
  groups:
    'M7.5 9a2.7 2.7 0 100-5.4A2.7 2.7 0 007.5 9zM2.5 16.5a5 5 0 0110 0M13 4a2.6 2.6 0 010 4.8M14.7 12.2a4.8 4.8 0 012.8 4.3',
  subscriptions: 'M17 3L2.8 8.3l5.7 3.2 3.2 5.7zM17 3l-8.5 8.5',
  schemas:
    'M7.5 3.5C5 3.5 5.5 6 5.5 7.5S4.5 10 3 10c1.5 0 2.5 1 2.5 2.5s-.5 4 2 4M12.5 3.5c2.5 0 2 2.5 2 4s1 2.5 2.5 2.5c-1.5 0-2.5 1-2.5 2.5s.5 4-2 4',
  folder: 'M2.5 5.5a1 1 0 011-1h4l2 2h7a1 1 0 011 1v7a1 1 0 01-1 1h-13a1 1 0 01-1-1z',
  clock: 'M10 17a7 7 0 100-14 7 7 0 000 14zM10 6v4l2.7 1.7',
  keys: 'M6.5 17a3.5 3.5 0 100-7 3.5 3.5 0 000 7zM9 11l7.5-7.5M14 6l2.5 2.5M11.8 8.2l1.7 1.7',
  buckets: 'M3.5 5.5c0-2.7 13-2.7 13 0s-13 2.7-13 0l2 10c.4 2 8.6 2 9 0l2-10',
  volumes: 'M2.5 11.5h15v5h-15zM2.5 11.5l2.5-8h10l2.5 8M14.5 14h.1',
  rebalances: 'M3.5 7h13l-3-3M16.5 13h-13l3 3',
  raft: 'M10 7a2 2 0 100-4 2 2 0 000 4zM4.5 17a2 2 0 100-4 2 2 0 000 4zM15.5 17a2 2 0 100-4 2 2 0 000 4zM9 7l-3.5 6M11 7l3.5 6M6.5 15h7',
  storage: 'M3.5 5.5c0-3.3 13-3.3 13 0s-13 3.3-13 0v9c0 3.3 13 3.3 13 0v-9M3.5 10c0 3.3 13 3.3 13 0',
  clients: 'M7.5 2.5v4M12.5 2.5v4M5 6.5h10V9a5 5 0 01-10 0zM10 14v3.5',
  refusals: 'M10 17a7 7 0 100-14 7 7 0 000 14zM5 5l10 10',
  cluster: 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.1M6 14h.1',
  access: 'M10 2.5l6 2.2v4.8c0 4-2.7 6.7-6 8-3.3-1.3-6-4-6-8V4.7zM7.5 10l1.8 1.8 3.2-3.6',
  faults: 'M11 2.5L4.5 11H9.5l-.8 6.5L15.5 9h-5z',
  search: 'M9 14.5a5.5 5.5 0 100-11 5.5 5.5 0 000 11zM13 13l4 4',
  plus: 'M10 4v12M4 10h12',
  close: 'M5 5l10 10M15 5L5 15',
  check: 'M4 10.5l4 4 8-9',
  warning: 'M10 3l7.5 13.5h-15zM10 8.3v3.5M10 14.2v.1',
  play: 'M6 4l10 6-10 6z',
  pause: 'M7 4v12M13 4v12',
  download: 'M10 3v10M6 9.5l4 4 4-4M4 17h12',
  upload: 'M10 13.5v-10M6 7l4-4 4 4M4 17h12',
  copy: 'M7 7h9.5v9.5H7zM13 4.5v-1H3.5V13h1',
  trash: 'M3.5 5.5h13M8 5.5v-2h4v2M5 5.5l.8 11h8.4l.8-11',
  leave: 'M8 3.5H4v13h4M13 6.5l3.5 3.5-3.5 3.5M16.5 10H8',
  theme: 'M16.5 11.5a6.7 6.7 0 01-8-8 6.8 6.8 0 108 8z',
  menu: 'M3 5.5h14M3 10h14M3 14.5h14',
  chevron: 'M8 5l5 5-5 5',
  arrow: 'M4 10h12M11.5 5.5L16 10l-4.5 4.5',
}

export type IconName = keyof typeof PATHS

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}
