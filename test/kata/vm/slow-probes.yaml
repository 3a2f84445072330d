# Witan's sidecars are probed every second, which would take all of an emulated processor. The
# timing of probes is not measured, so the host may change it.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata:
  name: slow-probes
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods] }
  matchConditions:
    - name: emulated
      expression: object.spec.?runtimeClassName.orValue('').contains('-tdx') && has(object.spec.initContainers)
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          object.spec.initContainers.transformList(index, container, has(container.startupProbe), JSONPatch{
            op: 'add',
            path: '/spec/initContainers/' + string(index) + '/startupProbe/periodSeconds',
            value: 15
          })
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: slow-probes
spec:
  policyName: slow-probes
