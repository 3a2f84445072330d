# Refuses an update that removes Witan from a workload. This catches mistakes, and does
# not restrain the host. Needs Kubernetes 1.30 or later.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: witan-injection
  labels:
    app.kubernetes.io/part-of: witan
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - replicationcontrollers
          - secrets
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - daemonsets
          - deployments
          - replicasets
          - statefulsets
        scope: Namespaced
      - apiGroups:
          - batch
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - cronjobs
        scope: Namespaced
      - apiGroups:
          - argoproj.io
        apiVersions:
          - '*'
        operations:
          - UPDATE
        resources:
          - rollouts
        scope: Namespaced
  matchConditions:
    - name: was-protected
      expression: "request.resource.resource == 'secrets' ? !(oldObject.metadata.?annotations[?'witan.dev/held'].orValue('') in ['', 'false']) : [dyn(oldObject).?spec.?template.or(dyn(oldObject).?spec.?jobTemplate.?spec.?template).orValue({})].all(t, t.?spec.?initContainers.orValue([]).exists(c, c.name == 'witan-initializer') && t.?spec.?runtimeClassName.orValue('') != '' && t.?metadata.?annotations[?'io.katacontainers.config.hypervisor.cc_init_data'].hasValue())"
    - name: not-released
      expression: "!(oldObject.metadata.?annotations[?'witan.dev/allow-unprotected'].orValue('') == 'true')"
  validations:
    - expression: "(object.metadata.?annotations[?'witan.dev/allow-unprotected'].orValue('') == 'true') || (request.resource.resource == 'secrets' ? !((object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' && object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != oldObject.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('')) && dyn(object).?data.orValue({}).exists(k, size(dyn(object).data[k]) > 0 && (object.metadata.?annotations[?'witan.dev/held'].orValue('') == 'true' || k in object.metadata.?annotations[?'witan.dev/held'].orValue('').findAll('[-._a-zA-Z0-9]+')))) : ([dyn(object).?spec.?template.or(dyn(object).?spec.?jobTemplate.?spec.?template).orValue({})].all(t, t.?spec.?initContainers.orValue([]).exists(c, c.name == 'witan-initializer') && t.?spec.?runtimeClassName.orValue('') != '' && t.?metadata.?annotations[?'io.katacontainers.config.hypervisor.cc_init_data'].hasValue()) && (!(object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != '' && object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('') != oldObject.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('')) || object.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('witan-initializer'))))"
      messageExpression: "'This update would remove Witan from ' + request.kind.kind + ' ' + request.name + '. Use witan helm or witan deploy, or apply the output of witan generate. ' + 'To run it without Witan, first run: kubectl annotate --namespace ' + request.namespace + ' ' + request.resource.resource + '/' + request.name + ' witan.dev/allow-unprotected=true'"
      reason: Forbidden
---
# Applies the policy to all namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: witan-injection
  labels:
    app.kubernetes.io/part-of: witan
spec:
  policyName: witan-injection
  validationActions:
    - Deny
