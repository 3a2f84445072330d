/** Faults in the rules for peer pods and CRI-O, and in those for Azure's PCRs. */

/** Faults in one file that one test file must notice. */
export interface FaultGroup {
  /** Both are below `packages`. */
  readonly file: string;
  readonly test: string;
  readonly breaks: string;
  /** By name: a text that the file has once, and its replacement. */
  readonly faults: Readonly<Record<string, readonly [from: string, to: string]>>;
}

const RULES = 'kubernetes/src/policy/rules.rego';
const GENERATE_TEST = 'kubernetes/test/peer-pods.test.ts';
const PCR_TEST = 'attestation/test/azure-pods/rules.test.ts';

/** The faults of `npm run mutants -- peer-pods`. */
export const PEER_POD_FAULTS: readonly FaultGroup[] = [
  {
    file: RULES,
    test: 'kubernetes/test/policy/peer-pods.test.ts',
    breaks: 'only a peer pod accepts what the adaptor adds, and it accepts nothing more',
    faults: {
      'every-pod-is-peer-pod': ['"peerPod", false) == true', '"peerPod", true) == true'],
      'interface-requests': ['\tnot is_peer_pod # its forwarder sets up the network\n', ''],
      'route-requests': ['\tnot is_peer_pod\n\tevery route', '\tevery route'],
      'neighbor-requests': ['\tnot is_peer_pod\n\tevery neighbor', '\tevery neighbor'],
      'any-joined-namespace': ['\tjoined == joined_namespaces\n', ''],
      'optional-pod-network': ['joined == joined_namespaces', 'joined in {[], joined_namespaces}'],
      'webhook-on-bare-metal': ['\tis_peer_pod\n\tkey in', '\tkey in'],
      'webhook-any-key': ['\tkey in {"io.katacontainers.config.', '\tkey != {"'],
      'webhook-any-value': ['regex.match("^[0-9]+$", value)', 'is_string(value)'],
    },
  },
  {
    file: RULES,
    test: 'kubernetes/test/policy/cri-o.test.ts',
    breaks: 'a policy accepts the requests of the container runtime that the owner chose (I13)',
    faults: {
      'host-selects-cri-o': [
        'is_cri_o if object',
        'is_cri_o if annotations["io.kubernetes.cri-o.ContainerType"]\n\nis_cri_o if object',
      ],
      'containerd-keys-with-cri-o': ['\tnot is_cri_o\n\tstartswith', '\tstartswith'],
      'cri-o-keys-with-containerd': ['\tis_cri_o\n\tnot regex.match', '\tnot regex.match'],
      'cri-o-device-annotations': [String.raw`^(cdi\.k8s\.io|io`, '^(io'],
      'cri-o-kata-annotations': ['(katacontainers|', '('],
      'cri-o-cloud-volumes': ['|confidentialcontainers|', '|'],
      'cri-o-termination-path': [String.raw`|container\.terminationMessage`, ''],
      'initdata-with-containerd': ['\tis_cri_o\n\tkey ==', '\tkey =='],
      'image-metadata-type': ['\tpulled.metadata[cri_keys.type] == type\n', ''],
      'cri-o-any-image-options': [String.raw`("([^"\\]|\\.)*"[:,]?)*`, '.*'],
      'selinux-mask-with-containerd': ['\tis_cri_o\n\tpath ==', '\tpath =='],
      'cri-o-files-in-any-order': [
        'mount.type_ == "bind"]',
        'depth_of(mount) > 0; mount.type_ == "bind"]',
      ],
      'cri-o-any-file-hidden': ['\tmount.destination == "/run/.containerenv"\n', ''],
    },
  },
  {
    file: 'kubernetes/src/inject/peer-pods.ts',
    test: GENERATE_TEST,
    breaks: 'a peer pod takes neither configuration nor devices from the host',
    faults: {
      'unmeasured-guest-files': ['  Object.assign(pod.guestFiles, PEER_POD_TEXTS);\n', ''],
      'empty-dir-on-disk': ["medium: 'Memory'", "medium: ''"],
      'encrypted-volumes': ["refuse('encrypted volumes')", 'void 0'],
      'block-devices': ["refuse('block devices')", 'void 0'],
      gpus: ["refuse('GPUs')", 'void 0'],
    },
  },
  {
    file: 'kubernetes/src/inject/start-gate.ts',
    test: GENERATE_TEST,
    breaks: 'the forwarder cannot open the start gate',
    faults: { 'gate-is-directory': ['= pod.measured.peerPod', '= false'] },
  },
  {
    file: 'kubernetes/src/conditions/start-gate.ts',
    test: GENERATE_TEST,
    breaks: 'signers learn of a start gate that the forwarder can open',
    faults: {
      'directory-gate-unreported': [
        'gate?.source === EMPTY_GUEST_FILE && isRequired',
        'isRequired',
      ],
    },
  },
  {
    file: 'kubernetes/src/objects/peer-pods.ts',
    test: GENERATE_TEST,
    breaks: "the initdata fits into Azure's user data",
    faults: { 'any-initdata-size': ['(48 - 12 - 4) * 1024', 'Infinity'] },
  },
  {
    file: 'attestation/src/azure/pod-rules.ts',
    test: PCR_TEST,
    breaks: 'reference values pin the image and the initdata',
    faults: {
      'pcr-4-optional': ["['4', '9',", "['9',"],
      'pcr-9-optional': ["'9', '11',", "'11',"],
      'pcr-11-optional': ["'11', '12']", "'12']"],
      'pcr-12-optional': [", '12']", ']'],
      'any-pcrs': ["throw invalid('pcrs', required, 'any')", 'return values'],
      'unextended-pcr': ['pcrs[pcr].includes(UNEXTENDED)', 'false'],
      'listed-pcr-8': ['INIT_DATA_PCR in pcrs', 'false'],
      'any-signed-image': ['if (open) throw', 'if (false) throw'],
      'initdata-optional': ['initData === undefined', 'false'],
    },
  },
  {
    file: 'attestation/src/azure/pod-rules.ts',
    test: 'cli/test/azure/protections.test.ts',
    breaks: 'a manifest pins no PCR that varies between VMs (I14)',
    faults: { 'varying-pcrs': ['pcrs.length === POD_PCRS.length', 'true'] },
  },
  {
    file: 'attestation/src/azure/policy.ts',
    test: PCR_TEST,
    breaks: 'the quoted PCRs are those of the reference values',
    faults: {
      'pcr-not-compared': [' && allowed.includes(found)', ''],
      'pcr-8-not-compared': ['found === wanted, wanted', 'true, wanted'],
    },
  },
  {
    file: 'attestation/src/azure/verify.ts',
    test: 'attestation/test/azure.test.ts',
    breaks: 'the vTPM has signed the PCRs',
    faults: {
      'pcr-digest-not-compared': ['bytesEqual(digest, attest.pcrDigest)', 'true'],
      'quote-signature-ignored': [
        "'AZURE_QUOTE_SIGNATURE', signed",
        "'AZURE_QUOTE_SIGNATURE', true",
      ],
    },
  },
  {
    file: 'attestation/src/azure/tpm-quote.ts',
    test: 'attestation/test/azure.test.ts',
    breaks: 'each value belongs to one quoted PCR',
    faults: {
      'any-pcr-count': ['pcrs.length !== pcrSelection.length', 'false'],
    },
  },
  {
    file: 'attestation/src/azure/tpm-quote.ts',
    test: 'cli/test/azure/pcr-lengths.test.ts',
    breaks: 'no bytes can move from one PCR to the next',
    faults: { 'any-pcr-length': ['=> byteLength !== TPM_PCR_BYTES', '=> byteLength < 0'] },
  },
  {
    file: 'coordinator/src/evidence/similar.ts',
    test: 'coordinator/test/azure/rules.test.ts',
    breaks: 'before a manifest, a replica accepts only its own image (I12)',
    faults: {
      'twin-of-other-image': ['[INIT_DATA_PCR, ...BOOT_PCRS]', '[INIT_DATA_PCR]'],
      'twin-with-driver': ['[DRIVERS_PCR, ...POD_PCRS]', 'POD_PCRS'],
    },
  },
  {
    file: 'cli/src/protections/platform-items.ts',
    test: 'cli/test/azure/protections.test.ts',
    breaks: 'signers learn that PCR 12 admits additions to the image (I13)',
    faults: { 'pcr-12-unreported': ['/[^0]/.test(value)', 'false'] },
  },
];
