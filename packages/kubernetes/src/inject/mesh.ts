/**
 * Puts a pod in the service mesh. The initializer loads a firewall before it opens the start gate,
 * and the renewer runs the proxy and the resolver. Applications lose every way around them, and
 * every file and variable through which the host could tell them where a name leads.
 */
import { BlockList, isIP } from 'node:net';
import { posix } from 'node:path';
import { isObject } from '@witan/core';
import { MESH_GROUP, MESH_LIST_MAX, MESH_NODE_OPTIONS, MESH_PORTS } from '@witan/manifest';
import { isDnsName, isLabel, type MeshEndpoint, type MeshSettings } from '@witan/manifest';
import type { Annotation } from '../annotations.ts';
import { asFields, asText, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import type { Container } from '../objects/api-types.ts';
import { earlierSettings } from '../objects/guest-texts.ts';
import {
  checkPort,
  MESH_ANNOTATIONS,
  readMeshAnnotations,
  type MeshAnnotations,
} from '../mesh/annotations.ts';
import { HOSTS_PATH, isNameFile, nameFiles, RESOLVER_PATH } from '../name-files.ts';
import { INITIALIZER_NAME, RENEWER_NAME, VOLUMES_NAME } from '../objects/names.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { requireOrdinalInHostname } from '../policy/container/hostname.ts';
import {
  capabilitiesOf,
  numberIn,
  refuseNodeNamespaces,
  usersOf,
} from '../policy/container/security.ts';
import { withServiceLinks } from '../service-links.ts';
import { hasMembers, subdomainOf } from '../services.ts';
import {
  addMounts,
  addVariables,
  addVolume,
  reserved,
  type PodInput,
  type Injector,
  type InputContainer,
  type PodDraft,
} from './injector.ts';
import { rewriteProbes } from './mesh-probes.ts';
import { variableNames, RENEWER } from './renewer.ts';

/** Capabilities that can change the firewall or send packets past it. */
export const FORBIDDEN_CAPABILITIES: readonly string[] = [
  'NET_ADMIN',
  'NET_RAW',
  'SYS_ADMIN',
  'SYS_MODULE',
];
/** Set with or without an egress entry, so that adding one restarts no pod. */
const API_SERVER = { name: 'kubernetes.default.svc', port: 443 };
/** The proxy starts from files, so it is slow only on a starved node. */
const STARTUP_ATTEMPTS = 600;

/** All mesh settings of a pod; undefined outside the mesh. */
export const MESH: Annotation<MeshAnnotations, PodInput> = {
  key: MESH_ANNOTATIONS.mesh,
  otherKeys: Object.values(MESH_ANNOTATIONS),
  needsNativeSidecars: true,
  read({ pod, settings, related }) {
    const requested = readMeshAnnotations(pod, settings.mesh === true);
    return requested && withServiceLinks(requested, pod, related);
  },
};

/** Runs after the injectors that add Witan's containers. */
export const mesh: Injector<{ readonly isMeshed: boolean }> = {
  annotations: [MESH],
  summarize: ({ requested }) => ({ isMeshed: requested(MESH) !== undefined }),
  inject,
};

function inject(pod: PodDraft): void {
  const requested = pod.requested(MESH);
  const earlier = pod.previous.size > 0 ? earlierSettings(pod.template)['mesh'] : undefined;
  if (requested === undefined) {
    if (earlier === undefined) return;
    const expected = 'the original file, to take a pod out of the mesh';
    throw invalid({ path: pod.template.path, value: 'a pod generated for the mesh' }, expected);
  }
  checkPod(pod);
  const annotations = ((pod.template.value.metadata ??= {}).annotations ??= {});
  annotations[MESH_ANNOTATIONS.mesh] = 'true';
  pod.spec.value.enableServiceLinks = false;
  // Other injectors add their volumes again, so these have to move to stay the last.
  if (earlier !== undefined) {
    pod.spec.value.volumes &&= pod.spec.value.volumes.filter((one) => !isNameFile(one));
  }
  for (const volume of nameFiles(pod.settings.simulated !== undefined).volumes)
    addVolume(pod, volume);
  for (const container of pod.applications) {
    confine(pod, container);
    mountNameFiles(pod, container);
    addServiceVariables(pod, container, requested);
  }
  equipOwnContainers(pod);
  const templated = { object: { top: pod.object }, template: pod.template };
  const subdomain = subdomainOf(templated);
  const searches = searchesOf(pod.spec);
  pod.measured['mesh'] = {
    ...requested.firewall,
    hostAliases: hostAliasesOf(pod.spec),
    ...(subdomain !== undefined && isLabel(subdomain) && { subdomain }),
    ...(searches.length > 0 && { searches }),
    probes: rewriteProbes(pod, isObject(earlier) ? earlier['probes'] : undefined),
  } satisfies MeshSettings;
  if (textIn(pod.spec, 'hostnameOverride')?.includes('.') === true) {
    const expected = 'a name without dots in the mesh: resolvers append its domain to short names';
    throw invalid(requiredField(pod.spec, 'hostnameOverride'), expected);
  }
  if (hasMembers(templated)) {
    requireOrdinalInHostname(pod.spec);
    pod.measured.ordinals = true;
  } else if (pod.source.isIndexed === true && subdomain !== undefined) {
    pod.warnings.push(
      `its pods have no names below ${subdomain} in the mesh; that needs an Indexed Job with a ` +
        `fixed name, at most ${MESH_LIST_MAX} completions and no encrypted volumes`,
    );
  }
}

function checkPod({ spec, requested }: PodDraft): void {
  refuseNodeNamespaces(spec);
  if (requested(RENEWER) === false) {
    const expected = 'no witan.dev/renewer: "false" in the mesh; the renewer runs the proxy';
    throw invalid({ path: spec.path, value: 'a pod without the renewer' }, expected);
  }
}

function confine(pod: PodDraft, container: InputContainer): void {
  const context = mapIn(container, 'securityContext');
  const changes = mapIn(context, 'capabilities');
  const isRawAdded = optionalList(changes, 'add').some((one) => /^NET_RAW$/i.test(asText(one)));
  if (!isRawAdded && capabilitiesOf(context).includes('NET_RAW')) {
    (((container.value.securityContext ??= {}).capabilities ??= {}).drop ??= []).push('NET_RAW');
  }
  const held = capabilitiesOf(mapIn(container, 'securityContext'));
  const found = FORBIDDEN_CAPABILITIES.filter((name) => held.includes(name));
  if (found.length > 0) {
    const names = FORBIDDEN_CAPABILITIES.join(', ');
    const expected = `an unprivileged container without ${names} in the mesh`;
    throw invalid({ path: context.path, value: found.join(', ') }, expected);
  }
  checkGroups(pod, container);
  for (const port of optionalList(container, 'ports').map(asFields)) {
    checkPort(requiredField(port, 'containerPort'), numberIn(port, 'containerPort') ?? 0);
  }
}

function mountNameFiles({ settings }: PodDraft, container: InputContainer): void {
  for (const mount of optionalList(container, 'volumeMounts').map(asFields)) {
    const place = posix.resolve('/', String(mount.value['mountPath']));
    if ([HOSTS_PATH, RESOLVER_PATH].includes(place) && !isNameFile(mount.value)) {
      throw reserved(mount, `no mount at ${place} in the mesh; use hostAliases`, place);
    }
  }
  container.value.volumeMounts &&= container.value.volumeMounts.filter((one) => !isNameFile(one));
  addMounts(container.value, ...nameFiles(settings.simulated !== undefined).mounts);
}

/** The firewall lets the mesh's group leave the pod. */
export function checkGroups(
  { spec, source, isEnforced }: PodDraft,
  container: InputContainer,
): void {
  const unknown = { user: { uid: 0, gid: 0, groups: [] } };
  const image = isEnforced ? source.imageOf(requiredField(container, 'image')) : unknown;
  const { gids, groups, moreGroups } = usersOf(container, spec, image);
  if (![...gids, ...groups, ...moreGroups].includes(MESH_GROUP)) return;
  throw reserved(container, `no group ${MESH_GROUP}, which the proxy uses`, String(MESH_GROUP));
}

/** Replaces the kubelet's variables with names. They come first, so that others can use them. */
function addServiceVariables(
  pod: PodDraft,
  container: InputContainer,
  requested: MeshAnnotations,
): void {
  const services = [
    ...requested.templateCalls.filter(({ name }) => !name.includes('.')),
    ...requested.egress.map(({ value }) => value).filter(isApiServerElsewhere),
    API_SERVER,
  ];
  const taken = new Set(variableNames(container, pod.source.contents));
  const added = services.flatMap(({ name: host, port }) => {
    const prefix = host.replace(/\..*/, '').toUpperCase().replaceAll('-', '_');
    const variables = [
      { name: `${prefix}_SERVICE_HOST`, value: host },
      { name: `${prefix}_SERVICE_PORT`, value: String(port) },
      ...(prefix === 'KUBERNETES' ? [{ name: 'KUBERNETES_PORT_443_TCP_ADDR', value: host }] : []),
    ];
    return variables.filter(({ name }) => !taken.has(name) && taken.add(name));
  });
  if (added.length > 0) container.value.env = [...added, ...(container.value.env ?? [])];
}

function isApiServerElsewhere({ name, port }: MeshEndpoint): boolean {
  return /^kubernetes\.default(\.svc(\..+)?)?$/.test(name) && port !== API_SERVER.port;
}

/** Lets the initializer load a firewall. @returns the containers that the firewall exempts */
export function passFirewall({ own }: PodDraft): readonly Container[] {
  const exempt = [INITIALIZER_NAME, RENEWER_NAME, VOLUMES_NAME].flatMap(
    (name) => own.get(name) ?? [],
  );
  for (const container of exempt) {
    const context = (container.securityContext ??= {});
    context.runAsGroup = MESH_GROUP;
    if (container.name === INITIALIZER_NAME)
      context.capabilities = { drop: ['ALL'], add: ['NET_ADMIN'] };
  }
  return exempt;
}

function equipOwnContainers(pod: PodDraft): void {
  for (const container of passFirewall(pod)) {
    // The firewall allows the group only TCP.
    addVariables(container, { RES_OPTIONS: 'use-vc' });
    if (container.name !== RENEWER_NAME) continue;
    addVariables(container, { NODE_OPTIONS: MESH_NODE_OPTIONS });
    const httpGet = { port: MESH_PORTS.status, path: '/ready' };
    container.startupProbe = { httpGet, periodSeconds: 1, failureThreshold: STARTUP_ATTEMPTS };
  }
}

function hostAliasesOf(spec: Located<Fields>): MeshSettings['hostAliases'] {
  const bounded = (parent: Located<Fields>, key: string): readonly Located[] => {
    const items = optionalList(parent, key);
    if (items.length <= MESH_LIST_MAX) return items;
    throw invalid(requiredField(parent, key), `at most ${MESH_LIST_MAX} items in the mesh`);
  };
  return bounded(spec, 'hostAliases')
    .map(asFields)
    .map((alias) => ({
      ip: aliasAddress(requiredField(alias, 'ip')),
      hostnames: bounded(alias, 'hostnames').map(asText),
    }));
}

/** Other domains cannot complete any name of the mesh. */
function searchesOf(spec: Located<Fields>): readonly string[] {
  return optionalList(mapIn(spec, 'dnsConfig'), 'searches')
    .map((domain) => asText(domain).toLowerCase().replace(/\.$/, ''))
    .filter(isDnsName)
    .slice(0, MESH_LIST_MAX);
}

function aliasAddress(located: Located): string {
  const address = asText(located);
  if (isAliasAddress(address)) return address;
  throw invalid(located, "an IP address outside the mesh's virtual ranges");
}

/** An alias for a virtual address would point a name at another Service, unseen by signers. */
export function isAliasAddress(address: string): boolean {
  const virtual = new BlockList();
  virtual.addSubnet('198.18.0.0', 15);
  virtual.addSubnet('fd77:6974:616e::', 48, 'ipv6');
  const family = address.includes('%') ? 0 : isIP(address);
  return family !== 0 && !virtual.check(address, family === 4 ? 'ipv4' : 'ipv6');
}
