/** The scenarios, by their names on the command line, in the order in which they run. */
import { policyMutants } from '../policy/mutants.ts';
import { privateImagesScenario } from '../real/private-images.ts';
import { pullsScenario } from '../real/pulls.ts';
import { realShopScenario } from '../real/shop.ts';
import type { Scenario } from '../rig.ts';
import { agentAsInitScenario } from '../vm/agent-as-init.ts';
import { checkVolumeScenario } from '../vm/check-volume.ts';
import { helmScenario } from '../vm/helm.ts';
import { kernelParametersScenario } from '../vm/kernel-parameters.ts';
import { postgresScenario } from '../vm/postgres.ts';
import { runtimeRsScenario } from '../vm/runtime-rs.ts';
import { chartsScenario } from './charts.ts';
import { checkScenario, guideScenario } from './check.ts';
import { closedGuestScenario } from './closed-guest.ts';
import { connectScenario } from './connect.ts';
import { killedInitializer, redirectedPull } from './hostile-host.ts';
import { httpsScenario } from './https.ts';
import { logsScenario } from './logs.ts';
import { peerPodsScenario } from './peer-pods.ts';
import { powerCutScenario } from './power-cut.ts';
import { secretUsesScenario } from './secret-uses.ts';
import { shopScenario } from './shop.ts';

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'closed-guest': closedGuestScenario,
  check: checkScenario,
  'bare-metal-guide': guideScenario,
  shop: shopScenario,
  'redirected-pull': redirectedPull,
  'killed-initializer': killedInitializer,
  'secret-uses': secretUsesScenario,
  logs: logsScenario,
  'policy-mutants': policyMutants,
  charts: chartsScenario,
  connect: connectScenario,
  https: (rig) => httpsScenario(rig, 'deploy'),
  'https-helm': (rig) => httpsScenario(rig, 'helm'),
  'peer-pods': peerPodsScenario,
  'vm-kernel-parameters': kernelParametersScenario,
  'vm-runtime-rs': runtimeRsScenario,
  'vm-agent-as-init': agentAsInitScenario,
  'vm-postgres': postgresScenario,
  'vm-check-volume': checkVolumeScenario,
  'vm-helm': helmScenario,
  'real-pulls': pullsScenario,
  'real-private-images': privateImagesScenario,
  'real-shop': realShopScenario,
  // Last, because it covers the node's /dev.
  'power-cut': powerCutScenario,
};
