/** For each kind of pending change: how it is listed, and how an owner rebuilds it to sign it. */
import type { Client, PendingChange, SettledDeployment } from '@witan/client';
import { slotName } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  itemText,
  PURGE_CHANGE,
  rotationOfText,
  secretChangeText,
  valuesSummary,
  volumeChangeOfText,
  jsonOf,
  withScope,
  type ChangeKind,
  type ChangePosition,
} from '@witan/manifest';
import { refuseStranding } from '../checks/stranded-pods.ts';
import type { CommandContext } from '../context.ts';
import type { Output } from '../output/printer.ts';
import {
  purgeChange,
  readChange,
  rotationChange,
  secretsChange,
  slotChange,
  volumeChange,
  updateChange,
  type Change,
} from '../approvals/change.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { describeVersions } from '../output/leaves.ts';
import { contentOfProposal } from '../secrets/proposal.ts';
import type { ValueOptions } from '../secrets/values.ts';

type Pending<Kind = ChangeKind> = Extract<PendingChange['action'], { kind: Kind }>;

interface Signer {
  readonly context: CommandContext;
  readonly options: ValueOptions & { readonly strandOldPods?: boolean };
  readonly client: Client;
  readonly deployment: SettledDeployment;
  readonly position: ChangePosition;
}

interface PendingType<Action> {
  describe(action: Action): {
    readonly what: string;
    readonly json: Partial<Output['Approvals']['changes'][number]>;
  };
  /** Computes the bytes to sign locally. Returns undefined if the listing is not a valid change. */
  rebuild(action: Action, signer: Signer): Promise<Change | undefined> | Change | undefined;
}

const PENDING_TYPES: { readonly [Kind in ChangeKind]: PendingType<Pending<Kind>> } = {
  manifest: {
    describe: ({ digest, scope }) => ({
      what: `manifest ${digest}${scope ? `, only ${scope}` : ''}`,
      json: { manifestDigest: digest },
    }),
    rebuild({ manifest, scope }, { deployment }) {
      if (manifest === undefined) return undefined;
      const next = parseStored(manifest);
      // Other applications may have changed between the two responses.
      const merged = scope && withScope(jsonOf(deployment.manifest.bytes), jsonOf(manifest), scope);
      return updateChange(deployment, merged ? parseStored(merged) : next, { scope });
    },
  },
  slots: {
    describe: ({ slots, number }) => ({
      what: `slots ${slots.join(', ')}`,
      json: { slots, number },
    }),
    async rebuild({ slots, number }, { position, client }) {
      const { slots: from } = await client.getMembers();
      return slotChange({ ...position, number }, from.map(slotName), slots.map(slotName));
    },
  },
  rotation: {
    describe: ({ step, number }) => ({
      what: `rotation ${number + 1}: ${step}`,
      json: { step, number },
    }),
    async rebuild({ step: text, number }, { position, context, client, options }) {
      const step = rotationOfText(text);
      if (step?.target === 'seed' && step.step !== 'retire') {
        const { seed } = await client.getRotations({ withStranded: true });
        refuseStranding(context, seed, options);
      }
      return step && rotationChange({ ...position, number }, step);
    },
  },
  volume: {
    describe: ({ change, number }) => ({ what: `volume ${change}`, json: { change, number } }),
    rebuild({ change: text, number }, { position }) {
      const change = volumeChangeOfText(text);
      return change && volumeChange({ ...position, number }, change);
    },
  },
  secrets: {
    describe: ({ change }) => ({
      what: `secret ${change.action} ${describeVersions(change.secrets)}`,
      json: { change: secretChangeText(change) },
    }),
    rebuild: async ({ change }, { context, options, deployment }) =>
      secretsChange(deployment, change, await contentOfProposal(context, options, change)),
  },
  read: {
    describe: ({ values }) => ({
      what: `secret read ${valuesSummary(values)}`,
      json: { change: `read ${values.map(({ name }) => name).join(' ')}` },
    }),
    rebuild: (action, { deployment }) => readChange(deployment, action),
  },
  purge: {
    describe: (action) => ({
      what: PURGE_CHANGE.summary(action, nodeCrypto),
      json: { change: `purge ${action.items.map(itemText).join(' ')}` },
    }),
    rebuild: ({ items }, { deployment }) => purgeChange(deployment, items),
  },
};

export function pendingTypeOf({ kind }: Pending): PendingType<Pending> {
  return PENDING_TYPES[kind];
}
