/** Defines what each part of a broker reports to `/health/ready`. */

/**
 * A condition that must be met before the broker is ready. If it is not met, `reason` says why. A condition
 * that is met may have a reason too, if something is wrong that another broker cannot do better.
 */
export interface HealthCheck {
  readonly name: string
  readonly ok: boolean
  readonly reason?: string
}

/** Returns the checks for a client that may not describe the cluster. Reasons name topics and groups. */
export function withoutReasons(checks: readonly HealthCheck[]): HealthCheck[] {
  const reason = 'to see the reason, authenticate as a user with permission to describe the cluster'
  return checks.map(check => (check.reason ? { ...check, reason } : check))
}
