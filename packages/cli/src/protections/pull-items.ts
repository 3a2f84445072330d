/** What a registry can reach through the image client of a workload on bare metal. */
import { isObject } from '@witan/core';
import { guestValue, plainHttpCause } from '../kata/guest-pull.ts';
import type { Initdata } from './documents.ts';
import { when, type Items } from './items.ts';

export const PULL_ITEMS: Items<Initdata> = {
  'redirected-pulls': ({ settings, texts }) => {
    const cause = plainHttpCause(guestValue(texts.get('cdh.toml'), 'image'));
    return when(
      cause !== undefined && !isObject(settings['mesh']),
      'host',
      `image pulls allow plain HTTP ${cause}, so a registry can send requests to the pod’s ports`,
    );
  },
};
