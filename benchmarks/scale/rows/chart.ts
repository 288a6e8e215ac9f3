/**
 * Measures the Helm chart in the Kubernetes of its tests, while it grows and replaces its pods under load.
 */
import { CHART, installKubernetes, Kubernetes, PATIENT } from '../../../compat-tests/helm/kubernetes.ts'
import type { Scenario } from '../scenario.ts'

const STORY = 'Helm chart: install, 3 → 5 brokers, rolling update'

export const chart: Scenario = async () => {
  const missing = await installKubernetes()
  if (missing) {
    console.error(`SKIPPED: ${missing}`)
    return []
  }
  const kube = await Kubernetes.start()
  try {
    await kube.enterNamespace('bench')
    await kube.helm('install', 'loggerhead', CHART, PATIENT, '--wait')
    const founders = kube.pods
    await kube.underLoad('growing', () => kube.grow(5))
    const restarted = founders.filter(({ process }) => !process.isRunning).length
    await kube.underLoad('rolling', () => kube.upgrade('--set=podAnnotations.update=first'))
    const { written, lost, duplicated } = await kube.countRecords()
    return [
      { what: `${STORY}: acknowledged writes meanwhile`, value: written, unit: '' },
      { what: `${STORY}: lost or duplicated writes`, value: lost + duplicated, unit: '', max: 0 },
      { what: `${STORY}: old pods that restarted for the scaling`, value: restarted, unit: '', max: 0 },
    ]
  } finally {
    await kube.stop()
  }
}
