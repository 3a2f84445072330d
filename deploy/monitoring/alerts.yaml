# One cluster of Coordinators is one pair of the labels namespace and job.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
spec:
  groups:
    - name: witan
      rules:
        - alert: WitanUnavailable
          expr: max by (namespace, job) (witan_ready) == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: No replica is ready.
            runbook: docs/operate/runbooks.md#no-replica-serves
            description: >-
              No leader is elected, or all replicas wait for a recovery. Workloads get no
              certificates. /readyz of each replica says what it waits for.
        - alert: WitanUnseen
          expr: absent(witan_ready)
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: No replica answers monitoring.
            runbook: docs/operate/runbooks.md#no-replica-serves
            description: >-
              All are gone, or cannot be reached from Prometheus. A cluster that has lost every
              process needs its owners, or a sealing provider.
        - alert: WitanReplicaNotReady
          expr: witan_ready == 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A replica has not been ready for ten minutes.
            runbook: docs/operate/runbooks.md#a-replica-is-down
            description: >-
              {{ $labels.pod }} does not catch up, is not let in, or hears no leader. Its /readyz
              and its log say why.
        - alert: WitanQuorumAtRisk
          expr: >-
            witan_members_reachable <= floor(witan_members / 2) + 1
            and witan_members > 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The loss of one more voter stops the cluster.
            runbook: docs/operate/runbooks.md#a-replica-is-down
            description: >-
              {{ $labels.pod }} leads and hears {{ $value }} voters, itself included, which is just
              a quorum. Bring the others back before anything else is stopped.
        - alert: WitanRecovered
          expr: >-
            max by (namespace, job) (max_over_time(witan_epoch[1h]))
            > min by (namespace, job) (min_over_time(witan_epoch[1h]))
          labels:
            severity: warning
          annotations:
            summary: The epoch rose, as after every full recovery.
            runbook: docs/operate/runbooks.md#the-cluster-was-recovered
            description: >-
              The cluster was opened again after it had lost its majority. The history says who
              authorised it; compare with what owners know.
        - alert: WitanCloneRefused
          expr: sum by (namespace, job) (increase(witan_clones_refused_total[1h])) > 0
          labels:
            severity: warning
          annotations:
            summary: A second process asked for the slot of a live replica.
            runbook: docs/operate/runbooks.md#two-processes-claim-a-slot
            description: >-
              Two pods run with one slot's name, or the host runs a copy. The log names the slot.
        - alert: WitanZombieRefused
          expr: sum by (namespace, job) (increase(witan_zombies_refused_total[1h])) > 0
          labels:
            severity: warning
          annotations:
            summary: A replaced replica came back.
            runbook: docs/operate/runbooks.md#two-processes-claim-a-slot
            description: >-
              A process went on after its successor had taken its slot: a node that was cut off or
              paused, or a host that plays back. A replica without the active seed also counts.
              The log names the slot and the cause.
        - alert: WitanMeshAuthorityExpires
          expr: >-
            min by (namespace, job) (witan_mesh_ca_expiry_timestamp_seconds) - time()
            < 90 * 86400
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: The mesh CA ends within 90 days.
            runbook: docs/operate/runbooks.md#a-ca-expires
            description: >-
              Certificates of workloads end with it at the latest. Rotate it in the steps of
              `witan rotate mesh-ca`, or of `witan rotate root` if the root ends too.
        - alert: WitanRootAuthorityExpires
          expr: >-
            min by (namespace, job) (witan_root_ca_expiry_timestamp_seconds) - time()
            < 365 * 86400
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: The root CA ends within a year.
            runbook: docs/operate/runbooks.md#a-ca-expires
            description: >-
              Clients pin it, so its successor has to be given out early: `witan rotate root`.
        - alert: WitanBlocked
          expr: witan_event_loop_delay_seconds > 0.4
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: A replica is blocked for longer than an election takes to begin.
            runbook: docs/operate/runbooks.md#a-replica-lacks-cpu
            description: >-
              {{ $labels.pod }} was blocked for {{ $value | humanizeDuration }} at a time. Leaders
              lose their office by this: give it more CPU.
        - alert: WitanVolumeFillsUp
          expr: witan_volume_free_bytes / witan_volume_bytes < 0.25
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Less than a quarter of a volume is free.
            runbook: docs/operate/runbooks.md#a-volume-fills-up
            description: >-
              The volume of {{ $labels.pod }} has {{ $value | humanizePercentage }} left. Volumes
              are alike, so the others fill up too. Enlarge all of them while the replicas run;
              docs/install/coordinator-storage.md says how.
        - alert: WitanSealingProviderFails
          expr: time() - witan_sealing_success_timestamp_seconds > 3 * 3600
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: The sealing provider has not answered a replica for three hours.
            runbook: docs/operate/runbooks.md#auto-unseal-is-at-risk
            description: >-
              {{ $labels.pod }} asks every hour. While that fails, a cluster that loses every
              process needs its owners. `witan status` and the log say why.
        - alert: WitanEndorsementsStale
          expr: >-
            time() - witan_endorsements_fetch_timestamp_seconds > 14 * 86400
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: Vendor endorsements have not been refreshed for two weeks.
            runbook: docs/operate/endorsements.md#push-a-bundle
            description: >-
              {{ $labels.pod }} does not know of newer revocations. Restore its access to AMD or
              Intel, or run `witan endorsements push` with a new bundle.
        - alert: WitanEndorsementsExpire
          expr: >-
            witan_endorsements_expiry_timestamp_seconds - time() < 2 * 86400
          for: 1h
          labels:
            severity: critical
          annotations:
            summary: Vendor endorsements expire within two days.
            runbook: docs/operate/endorsements.md#push-a-bundle
            description: >-
              {{ $labels.pod }} will then attest no pod or replica. Restore its access to AMD or
              Intel, or run `witan endorsements push` with a new bundle.
        - alert: WitanSealingTokenEnds
          expr: >-
            witan_sealing_token_expiry_timestamp_seconds - time() < 7 * 86400
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: A token for the sealing provider ends within a week.
            runbook: docs/operate/runbooks.md#auto-unseal-is-at-risk
            description: >-
              {{ $labels.pod }} cannot renew it and has {{ $value | humanizeDuration }} left. Put a
              new token into its file.
        - alert: WitanJournalWaits
          expr: witan_journal_waiting == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: A replica confirms nothing, because its volume is full.
            runbook: docs/operate/runbooks.md#a-volume-fills-up
            description: >-
              {{ $labels.pod }} goes on by itself once its volume has room. Enlarge it, and do not
              restart the replica. Where a majority waits, the cluster takes no changes and issues
              no certificates.
        - alert: WitanLimitNear
          expr: witan_limit_used / witan_limit_max >= 0.8
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A resource is at 80% of its limit.
            runbook: docs/operate/runbooks.md#a-limit-is-near
            description: >-
              {{ $labels.resource }} is at {{ $value | humanizePercentage }} on {{ $labels.pod }}.
              `witan doctor` says how to make room.
        - alert: WitanLimitReached
          expr: witan_limit_used / witan_limit_max >= 0.95
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: A resource is at 95% of its limit.
            runbook: docs/operate/runbooks.md#a-limit-is-near
            description: >-
              {{ $labels.resource }} is at {{ $value | humanizePercentage }} on {{ $labels.pod }}.
              Requests that need more are about to be refused. `witan doctor` says how to make room.
        - alert: WitanMemoryShort
          expr: witan_memory_needed_bytes > witan_memory_limit_bytes
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: A replica can exceed its memory limit under full load.
            runbook: docs/operate/runbooks.md#a-limit-is-near
            description: >-
              {{ $labels.pod }} needs {{ $value | humanize1024 }}B. Raise the limit with
              `witan upgrade --memory`.
        - alert: WitanBackupMissing
          expr: >-
            min by (namespace, job) (witan_backup_needed) == 1
            and time() - max by (namespace, job) (witan_backup_timestamp_seconds) > 1800
          for: 2h
          labels:
            severity: warning
          annotations:
            summary: No backup has the current secrets and volume keys.
            runbook: docs/operate/runbooks.md#a-backup-is-missing
            description: >-
              If all Coordinators in {{ $labels.namespace }} lose their volumes, these are lost for
              good. Run `witan backup schedule`.
        # Needs kube-state-metrics. No caller of the Coordinators can silence it.
        - alert: WitanBackupJobFails
          expr: >-
            time() - (kube_cronjob_status_last_successful_time{cronjob=~".+-backups"}
            or kube_cronjob_created{cronjob=~".+-backups"}) > 3 * 3600
            and on (namespace) witan_ready
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The backup job has not succeeded for three hours.
            runbook: docs/operate/runbooks.md#a-backup-is-missing
            description: >-
              Read the log of the last job of {{ $labels.cronjob }}, and run `witan backup schedule`
              again.
