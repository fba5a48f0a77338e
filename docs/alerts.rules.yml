# Alert rules for Prometheus, for the metrics at GET /metrics of every replica (`quorate serve --http`).
# Thresholds are a beginning: `for` is longer than a restart takes. docs/operate/runbook.md says what to do about each.
# Scrape the replicas in a job whose name contains "quorate", so that QuorateAllDown sees when every target of it is away.
groups:
  - name: quorate
    rules:
      - alert: QuorateAllDown
        expr: >-
          max by (job) (up{job=~".*quorate.*"}) == 0
          or (absent(quorate_clock_seconds) unless on () up{job=~".*quorate.*"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No replica can be scraped{{ with $labels.job }} in job {{ . }}{{ end }}
          runbook: docs/operate/runbook.md#all-replicas-are-gone
      - alert: QuorateQuorumLost
        # Once nobody tells of any keyspace, those of the last hour count as lost.
        expr: >-
          min by (keyspace, level) (quorate_quorum_margin{level=~"read|write"}) < 0
          or (min by (keyspace, level) (last_over_time(quorate_quorum_margin{level=~"read|write"}[1h]))
          unless on () (quorate_quorum_margin or quorate_clock_seconds))
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Some keys of {{ $labels.keyspace }} cannot be reached at {{ $labels.level }} through some replica
          runbook: docs/operate/runbook.md#quorum-lost
      - alert: QuorateMarginZero
        # With all replicas there, and none that refuses, it is as configured: a keyspace with `w: 3` of three has no margin.
        expr: >-
          min by (keyspace, level) (quorate_quorum_margin{level=~"read|write"}) == 0
          unless on () (min(quorate_replica_up) == 1
          unless on () max(quorate_refusing{duty!="leader-votes"}) == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: One more failure makes keys of {{ $labels.keyspace }} unavailable for {{ $labels.level }}s
          runbook: docs/operate/runbook.md#margin-zero
      - alert: QuorateReplicaDown
        expr: min by (replica) (quorate_replica_up) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Replica {{ $labels.replica }} does not answer some other process
          runbook: docs/operate/runbook.md#a-replica-is-away
      - alert: QuorateLinksUnstable
        # A replica that restarts counts once.
        expr: increase(quorate_partitions_total[30m]) > 5
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} keeps losing links that come back'
          runbook: docs/operate/runbook.md#a-replica-is-away
      - alert: QuorateRefusingWrites
        expr: quorate_refusing{duty="writes"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refuses writes: its disk is nearly full, or it has not reached the others since its start'
          runbook: docs/operate/runbook.md#disk-nearly-full
      - alert: QuorateNotVoting
        expr: >-
          max without (duty) (quorate_refusing{duty=~"cp-votes|leader-votes"}) == 1
          unless ignoring (duty) quorate_refusing{duty="writes"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has not voted in CP keyspaces, or for leaders and locks, for ten minutes'
          runbook: docs/operate/runbook.md#lost-disk
      - alert: QuorateCatchingUp
        expr: quorate_serving == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has been catching up for ten minutes'
          runbook: docs/operate/runbook.md#lost-disk
      - alert: QuorateLeaderChanged
        # A lock has another generation for each holder.
        expr: changes(quorate_leader_generation{group!~"lock:.*"}[10m]) > 3
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} had several leaders within ten minutes
          runbook: docs/operate/runbook.md#leader-changed
      - alert: QuorateNoLeader
        expr: max by (group) (quorate_leader_here{group!~"lock:.*"}) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Nobody that is scraped leads group {{ $labels.group }}
          runbook: docs/operate/runbook.md#leader-changed
      - alert: QuorateHintsGrowing
        expr: quorate_hint_bytes > 0 and deriv(quorate_hint_bytes[15m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} keeps more and more for replica {{ $labels.replica }}'
          runbook: docs/operate/runbook.md#hints-growing
      - alert: QuorateClockDrift
        # A restart shows in the rate for as long as its range, which is shorter than `for`.
        expr: >-
          max(quorate_clock_seconds - timestamp(quorate_clock_seconds))
          - min(quorate_clock_seconds - timestamp(quorate_clock_seconds)) > 5
          or (abs(rate(quorate_steady_clock_seconds_total[4m]) - 1) > 0.005
          unless resets(quorate_steady_clock_seconds_total[4m]) > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Clocks of replicas are apart, or one of them does not keep its rate
          runbook: docs/operate/runbook.md#clock-trouble
      - alert: QuorateFenced
        # A counter that begins above 0 has no increase yet.
        expr: >-
          increase(quorate_fenced_total[5m]) > 0
          or (quorate_fenced_total > 0 unless quorate_fenced_total offset 5m)
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refused somebody who had led or held a lock before'
          runbook: docs/operate/runbook.md#fenced-writes
      - alert: QuorateDamagedRecords
        # Until the process starts again without any: damage does not go away by itself.
        expr: quorate_damaged_records_total > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} could not read records from its disk'
          runbook: docs/operate/runbook.md#damaged-records
      - alert: QuorateTwoClusters
        # Until the process starts again: the writes of the other cluster are not merged.
        expr: quorate_rival_clusters_total > 0
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has met another cluster of its name'
          runbook: docs/operate/runbook.md#two-clusters
