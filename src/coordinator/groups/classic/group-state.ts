/**
 * The states of a classic group and their transitions.
 *
 *              join                    all joined, or timeout           leader's SyncGroup
 *   Empty ───────────► PreparingRebalance ───────────► CompletingRebalance ───────────► Stable
 *     ▲                  │     ▲                                │                         │
 *     └── no members ────┘     └───── join, leave, expiry ──────┴─────────────────────────┘
 *
 * A deleted group is Dead, and is not used again.
 */
export type ClassicGroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'
