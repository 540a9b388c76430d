# Alerts for clusters of kvapp. docs/MONITORING.md says under "Alerts" how to load them. The
# annotation `runbook` names the part of the manual that helps.
#
# The job that scrapes the servers is called `kvapp`. A job with another name, such as `etcd`, is
# recognized once Prometheus has reached one of its servers, and until a day after that. The label
# `cluster` tells clusters apart, together with `namespace` in Kubernetes.
# None of these alerts fires while servers are restarted one after the other.

groups:
  - name: kvapp
    rules:
      - alert: KvappNoLeader
        # A server that does not answer counts as one that knows no leader, so that this alert also
        # fires when all servers are down.
        expr: |-
          max by (job, namespace, cluster) (
            kvapp_raft_has_leader
              or up{job="kvapp"} * 0
              or up * 0 and on (job, namespace, cluster) last_over_time(kvapp_build_info[1d])
          ) == 0
        # An election takes less than a second. Two missed scrapes are no reason to wake somebody.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has no leader
          description: >-
            Nothing is written, and only stale reads are answered. Start the servers that are down,
            or repair the network between them: the cluster works again when a majority is up.
          runbook: docs/TROUBLESHOOTING.md#no-leader

      - alert: KvappClusterGone
        # Pods that cannot start have no address, so Prometheus has no targets and no `up` for them.
        # This alert ends after a day, since the cluster may have been removed on purpose.
        expr: |-
          group by (job, namespace, cluster) (
            last_over_time(up{job="kvapp"}[1d]) or last_over_time(kvapp_build_info[1d])
          ) unless group by (job, namespace, cluster) (up)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Prometheus finds no server of cluster {{ $labels.cluster }} any more
          description: >-
            In Kubernetes, `kubectl describe pod` says why the pods do not start. If the cluster was
            removed or renamed on purpose, silence this alert for a day.
          runbook: docs/TROUBLESHOOTING.md#no-leader

      - alert: KvappDiskFull
        expr: kvapp_problem{problem="disk_full"} == 1
        # The disks of a cluster fill up together, and with a majority of them full no key can be
        # written. So there is no time to lose.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} in cluster {{ $labels.cluster }} is full
          description: >-
            This server stores nothing new. When a majority of the servers is in this state, writes
            are refused. Free some space on the disk, or enlarge it: the server continues by
            itself.
          runbook: docs/TROUBLESHOOTING.md#disk-full

      - alert: KvappMemoryFull
        expr: max by (job, namespace, cluster) (kvapp_problem{problem="memory_full"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} refuses writes, since a server has no memory left
          description: >-
            Reads and deletes go on. `kvapp client health` names the server, what fills its memory,
            and the remedy. Writes then resume within seconds.
          runbook: docs/MEMORY.md

      - alert: KvappServerHeld
        # A cluster that can void the entry by itself does so within seconds.
        expr: max by (job, namespace, cluster) (kvapp_problem{problem="held"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} is held at a write that crashes servers
          description: >-
            `kvapp client health` names the entry and the remedy. If a member is down, start it.
            Otherwise see `kvapp client quarantine void --dry-run`.
          runbook: docs/RECOVERY.md#a-request-crashes-servers

      - alert: KvappRequestQuarantined
        expr: max by (job, namespace, cluster) (kvapp_problem{problem="quarantine"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A request has crashed a server of cluster {{ $labels.cluster }}
          description: >-
            The request is refused for 15 minutes. `kvapp client health` names its command and key.
            Stop the client that sends it, and report the bug.
          runbook: docs/RECOVERY.md#a-request-crashes-servers

      - alert: KvappMemoryLow
        # Followers still report this when the leader already refuses writes.
        expr: |-
          max by (job, namespace, cluster) (kvapp_problem{problem="memory_low"}) == 1
            unless max by (job, namespace, cluster) (kvapp_problem{problem="memory_full"}) == 1
        # Keys that expire may end it.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} will soon refuse writes for want of memory
          description: >-
            Data or clients take nine tenths of what the server with the least memory can hold.
            `kvapp client health` names the server, what fills its memory, and the remedy.
          runbook: docs/MEMORY.md

      - alert: KvappServerDown
        expr: |-
          up{job="kvapp"} == 0
            or up == 0 and on (job, namespace, cluster) last_over_time(kvapp_build_info[1d])
        # A restart takes seconds, that of a whole machine a few minutes.
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} is down
          description: >-
            The cluster works as long as a majority of its servers is up. Look at the end of this
            server's log for the reason, and start it again. If its disk is lost, replace the
            server. If it runs, the cluster may have users now, and Prometheus needs a login.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappMemberAway
        # The leader misses more members than KvappServerDown reports.
        expr: |-
          sum by (job, namespace, cluster) (kvapp_member_connected == bool 0)
            > sum by (job, namespace, cluster) (up == bool 0)
        # A server that was restarted takes part when it has loaded its keys.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Members of cluster {{ $labels.cluster }} are not connected to its leader
          description: >-
            {{ $value }} members do not take part. `kvapp client member list` names them. Start
            them, repair the network between them and the leader, or remove members that are gone
            forever.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappMemberBehind
        expr: max by (job, namespace, cluster) (kvapp_problem{problem="member_behind"}) == 1
        # A new or restarted server first catches up. At the usual --snapshot-rate it receives
        # 38 GB in ten minutes.
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member of cluster {{ $labels.cluster }} does not keep up with the leader
          description: >-
            `kvapp client health` names it. Until it has caught up, it cannot take the place of a
            server that fails. Unless it is new, its disk, network or processor is too slow.
          runbook: docs/TROUBLESHOOTING.md#a-follower-lags

      - alert: KvappServerRestarts
        # A server that a service manager starts again and again is never down for five minutes.
        expr: |-
          changes(process_start_time_seconds{job="kvapp"}[15m]) > 3
            or changes(process_start_time_seconds[15m]) > 3
              and on (job, namespace, cluster) last_over_time(kvapp_build_info[1d])
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} often restarts
          description: >-
            It started {{ $value }} times in 15 minutes. The end of its log before each start says
            why. If there is no reason, the system may have killed it for want of memory.
          runbook: docs/TROUBLESHOOTING.md#a-server-is-down

      - alert: KvappLeaderChanges
        # A rolling restart of five servers changes the leader at most five times.
        expr: max by (job, namespace, cluster) (increase(kvapp_raft_leader_changes_total[15m])) > 6
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} changes its leader again and again
          description: >-
            The leader changed {{ printf "%.0f" $value }} times in 15 minutes, and writes waited
            each time. Usually the processors or the network are too busy for the election timeout.
          runbook: docs/TROUBLESHOOTING.md#frequent-elections

      - alert: KvappSlowDisk
        # Only the leader measures its disk. An SSD needs some milliseconds for a sync, and a hard
        # disk up to 30.
        expr: |-
          histogram_quantile(0.99, sum by (job, namespace, cluster, instance, le) (
            rate(kvapp_write_phase_duration_seconds_bucket{phase="disk"}[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} in cluster {{ $labels.cluster }} is slow
          description: >-
            One sync in a hundred takes {{ $value | humanizeDuration }} or longer, and each write
            waits for the disks of a majority. Find out what else uses this disk, or let another
            server lead (`kvapp client leader transfer`) and replace the disk.
          runbook: docs/MEMBERSHIP.md#changing-the-leader

      - alert: KvappRequestsFail
        # Some errors are the clients' own, such as a command for another type of value. When one
        # request in twenty fails for ten minutes, something is broken, here or there. With few
        # clients one mistake is a large part, so there must also be an error every ten seconds.
        expr: |-
          (sum by (job, namespace, cluster) (
            rate(kvapp_request_duration_seconds_count{result="error"}[5m])) > 0.1)
          / sum by (job, namespace, cluster) (rate(kvapp_request_duration_seconds_count[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Requests to cluster {{ $labels.cluster }} fail
          description: >-
            {{ $value | humanizePercentage }} of the requests get an error. If no other alert says
            why, `kvapp client health` or the log of the clients does.
          runbook: docs/TROUBLESHOOTING.md

      - alert: KvappClientsRejected
        # A short rush passes by itself.
        expr: increase(kvapp_connections_rejected_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of cluster {{ $labels.cluster }} rejects clients
          description: >-
            As many clients are connected as the server takes. Find out which ones open more
            connections than they need, or let the server open more files.
          runbook: docs/TROUBLESHOOTING.md#too-many-connections

      - alert: KvappTwoClusters
        expr: kvapp_problem{problem="other_cluster"} == 1
        # A server that began alone has this problem until the others are added.
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The servers of {{ $labels.cluster }} are not one cluster
          description: >-
            Servers that are meant to be one cluster do not have the same keys, and one of them may
            refuse writes. `kvapp client health` names the server and the cure.
          runbook: docs/TROUBLESHOOTING.md#two-clusters-by-accident

      - alert: KvappAuditWaits
        expr: kvapp_problem{problem="audit_waits"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Server {{ $labels.instance }} of {{ $labels.cluster }} cannot record who did what
          description: >-
            What --audit names takes no lines, and the server soon leaves some out. `kvapp client
            health` says why: a disk is full or hangs, or nobody reads a pipe or the journal.
          runbook: docs/SECURITY.md#who-did-what

      - alert: KvappBackupOverdue
        # The leader reports the problem after two intervals of `backup --every`, also if there has
        # never been a good backup. Backups from cron have no interval, and get two days.
        expr: |-
          max by (job, namespace, cluster) (kvapp_problem{problem="backup_overdue"}) == 1
            or min by (job, namespace, cluster) (kvapp_backup_age_seconds) > 2 * 86400
              unless max by (job, namespace, cluster) (kvapp_backup_interval_seconds)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} has no recent backup
          description: >-
            `kvapp client health` says how old the newest good one is, and who took it. Start the
            program that takes backups, or read in its output why it fails.
          runbook: docs/BACKUP.md

      - alert: KvappCertificateEnds
        # A certificate for a day always ends soon. The server knows whether it is overdue for
        # renewal: in the last quarter of its lifetime.
        expr: >-
          kvapp_certificate_remaining_seconds < 14 * 86400
            unless ignoring (problem) kvapp_problem{problem="certificate"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The certificate of {{ $labels.instance }} in {{ $labels.cluster }} ends soon
          description: >-
            It ends in {{ $value | humanizeDuration }}. Then clients and servers no longer connect.
            Replace the file of --tls-cert: the server reads it by itself.
          runbook: docs/SECURITY.md#certificates
