/** A field that a template left null or empty means the same as an absent one. */
import { expect, it } from 'vitest';
import { IMAGE, transform } from './support/deployments.ts';

const user = { uid: 0, gid: 0, groups: [] };
const configuration = { entrypoint: ['/app'], command: [], environment: [], volumes: [], user };
const images = new Map([[IMAGE, { ...configuration, workingDirectory: '/srv' }]]);

/** Every `@` marks the value of a field that may be left out. */
const TEXT = `apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  namespace: @
spec:
  serviceName: db
  replicas: @
  template:
    metadata:
      annotations:
        witan.dev/secrets: @
        witan.dev/logs: @
    spec:
      runtimeClassName: kata-qemu-snp
      serviceAccountName: @
      hostname: @
      restartPolicy: @
      securityContext: @
      initContainers: @
      containers:
        - name: app # kept
          image: IMAGE
          workingDir: @
          command: @
          terminationMessagePath: @
          lifecycle: @
          resources: @
          env:
            - name: A
              value: a
              valueFrom: @
          volumeMounts:
            - name: settings
              mountPath: /settings
              subPath: @
              subPathExpr: @
            - name: tmp
              mountPath: /tmp
              subPath: @
      volumes:
        - name: settings
          secret: @
          configMap:
            name: settings
        - name: tmp
          emptyDir:
            sizeLimit: 1Mi
            medium: @
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  namespace: @
data: { a: b, empty: "" }
`;
const withValue = (value: string): string => TEXT.replaceAll('@', value).replace('IMAGE', IMAGE);
const ABSENT = TEXT.replaceAll(/^.*@\n/gm, '').replace('IMAGE', IMAGE);

it.each(['', 'null', '""'])('gives the same workload with the value %j', (value) => {
  const made = transform(withValue(value), { images, strict: true });
  expect(made.workloads).toEqual(transform(ABSENT, { images, strict: true }).workloads);
  expect(Buffer.from(made.workloads[0]?.initdata ?? []).toString()).toContain('"empty"');
  expect(made.yaml).toContain('# kept');
  expect(made.yaml).toContain(`workingDir: ${value}\n`);
  expect(transform(made.yaml, { images }).yaml).toBe(made.yaml);
});

it('reads a volume without a source as an emptyDir, and a null argument as empty', () => {
  const text = ABSENT.replace('sizeLimit: 1Mi', '').replace(
    'env:',
    'args: [a, null]\n          env:',
  );
  const [workload] = transform(text, { images }).workloads;
  const spec = JSON.stringify(JSON.parse(workload?.policy ?? ''));
  expect(spec).toContain('{"emptyDir":{},"name":"tmp"}');
  expect(spec).toContain('"a",""]');
});
