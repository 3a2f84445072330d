/** What is known about the controllers of custom resources, by `Kind.group`. */

/** Whether and how a controller creates pods. */
export type Controller =
  | { readonly pods: 'none' | 'from-template' | 'unknown' }
  | { readonly pods: 'own'; readonly reason: string; readonly alternative: string };

const BUILT = 'its operator builds the pods, and takes its orders from the host';
const PLAIN = "a chart with the program's own StatefulSet or Deployment";

/** Controllers that build pods themselves, or change the template. */
const OPERATORS: readonly (readonly [types: RegExp, reason: string, alternative: string])[] = [
  [
    /^(Cluster|Pooler)\.postgresql\.cnpg\.io$/,
    "CloudNativePG takes passwords and settings from the host's API server",
    'a PostgreSQL chart with a StatefulSet',
  ],
  [
    /^Kafka(NodePool|Connect|MirrorMaker2?|Bridge)?\.kafka\.strimzi\.io$/,
    "Strimzi's operator, which the host controls, is a superuser of Kafka",
    'a Kafka chart with a StatefulSet',
  ],
  [
    /^(Prometheus(Agent)?|Alertmanager|ThanosRuler)\.monitoring\.coreos\.com$/,
    'its operator, which the host controls, rewrites the configuration of running pods',
    'the Prometheus or Alertmanager chart without the operator',
  ],
  [
    /^((Cron)?Workflow|(Cluster)?WorkflowTemplate)\.argoproj\.io$/,
    'the pods differ for each run, and the host orders the steps',
    'a Job or a CronJob',
  ],
  [
    /^(Scheduled)?SparkApplication\.(sparkoperator\.k8s\.io|spark\.apache\.org)$/,
    "each executor's pod has IDs that are unknown in advance",
    "Spark's standalone mode as Deployments",
  ],
  [
    /^RayCluster\.ray\.io$/,
    'KubeRay changes the commands and variables of the pods, which the guest policy refuses',
    "Deployments for Ray's head and workers",
  ],
  [
    /^Ray(Job|Service)\.ray\.io$/,
    "KubeRay, which the host controls, submits code through Ray's dashboard",
    "Deployments for Ray's head and workers",
  ],
  [
    /^((LLM)?InferenceService|InferenceGraph)\.serving\.kserve\.io$/,
    'KServe builds the pods, and adds a container that downloads the model',
    'the model server, such as vLLM, as a Deployment',
  ],
  [
    /^LeaderWorkerSet\.leaderworkerset\.x-k8s\.io$/,
    'a webhook adds different variables to each pod, which the guest policy refuses',
    'StatefulSets',
  ],
  [
    /^(postgresql\.acid\.zalan\.do|PostgresCluster\.postgres-operator\.crunchydata\.com)$/,
    BUILT,
    PLAIN,
  ],
  [/^(Elasticsearch\.elasticsearch|Kibana\.kibana)\.k8s\.elastic\.co$/, BUILT, PLAIN],
  [/^(RabbitmqCluster\.rabbitmq\.com|MariaDB\.k8s\.mariadb\.com)$/, BUILT, PLAIN],
];

const FROM_TEMPLATE: ReadonlySet<string> = new Set([
  'Rollout.argoproj.io',
  'DeploymentConfig.apps.openshift.io',
]);

/** Types and whole groups, apart from the operators above, that run no pod of the application. */
const WITHOUT_PODS: ReadonlySet<string> = new Set([
  'BackendConfig.cloud.google.com',
  'ClusterTriggerAuthentication.keda.sh',
  'KafkaTopic.kafka.strimzi.io',
  'KafkaUser.kafka.strimzi.io',
  'OnePasswordItem.onepassword.com',
  'ScaledObject.keda.sh',
  'SealedSecret.bitnami.com',
  'SopsSecret.isindir.github.com',
  'TriggerAuthentication.keda.sh',
  'VMPodScrape.operator.victoriametrics.com',
  'VMRule.operator.victoriametrics.com',
  'VMServiceScrape.operator.victoriametrics.com',
  'azmonitoring.coreos.com',
  'cert-manager.io',
  'cilium.io',
  'configuration.konghq.com',
  'elbv2.k8s.aws',
  'external-secrets.io',
  'getambassador.io',
  'k8s.nginx.org',
  'monitoring.coreos.com',
  'monitoring.googleapis.com',
  'networking.gke.io',
  'networking.istio.io',
  'policy.linkerd.io',
  'projectcalico.org',
  'projectcontour.io',
  'route.openshift.io',
  'secrets-store.csi.x-k8s.io',
  'secrets.hashicorp.com',
  'security.istio.io',
  'security.openshift.io',
  'traefik.containo.us',
  'traefik.io',
]);

/** Classifies a kind. The groups under `k8s.io` have no operators, except Spark's. */
export function controllerOf(kind: string, group: string): Controller {
  const type = `${kind}.${group}`;
  const operator = OPERATORS.find(([types]) => types.test(type));
  if (operator !== undefined) return { pods: 'own', reason: operator[1], alternative: operator[2] };
  if (FROM_TEMPLATE.has(type)) return { pods: 'from-template' };
  const hasNone = WITHOUT_PODS.has(type) || WITHOUT_PODS.has(group) || group.endsWith('.k8s.io');
  return { pods: hasNone ? 'none' : 'unknown' };
}
