# Prometheus alerts for the metrics of zkprov, from `--listen` or from `--metrics-file`.
# Load this file with `rule_files` in prometheus.yml, and name the job that scrapes a watch `zkprov`.
# A timer that runs `zkprov check --metrics-file` should do so at least every five minutes.
groups:
  - name: zkprov
    rules:
      - alert: ZooKeeperUnsafe
        expr: zkprov_verdict{verdict="unsafe"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: a second leader, a lost history or another danger to the data"
          description: "Change nothing. Run `zkprov status -E {{ $labels.ensemble }}`: it shows the evidence and what to do."
      - alert: ZooKeeperQuorumLost
        # A watch serves one survey while the next waits for a slow host. That one survey may have met an election.
        expr: >-
          zkprov_quorum == 0 unless (zkprov_look_age_seconds
          and changes((zkprov_look_timestamp_seconds and zkprov_quorum == 0)[1h:15s]) == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: no quorum, no client can write"
          description: "Start the servers that are down. Run `zkprov status -E {{ $labels.ensemble }}` to see which they are."
      - alert: ZooKeeperQuorumFlapping
        # in a crash loop, no single outage may last for a minute; the comparison leaves out NaN
        expr: resets((zkprov_quorum >= 0)[15m:15s]) > 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: the quorum was lost {{ $value }} times in 15 minutes"
          description: "A server may be in a crash loop. Run `zkprov status --watch -E {{ $labels.ensemble }}` to see which."
      - alert: ZooKeeperQuorumUnknown
        # the metric is NaN then
        expr: zkprov_quorum != 0 and zkprov_quorum != 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: zkprov cannot determine whether clients can write"
          description: "Certificates may have expired, or names may not resolve. Run `zkprov status -E {{ $labels.ensemble }}`."
      - alert: ZooKeeperToleratesNoFailure
        expr: zkprov_voters_spare == 0 and zkprov_voters > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: if one more voter fails, the quorum is lost"
          description: "Run `zkprov status -E {{ $labels.ensemble }}` to see which servers are down."
      - alert: ZkprovRunUnfinished
        expr: zkprov_unfinished_run == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: a change was interrupted, and other changes are refused until it is over"
          description: "Run `zkprov resume -E {{ $labels.ensemble }}` to finish it, or `zkprov abort` to end it."
      - alert: ZkprovCheckMissing
        expr: time() - zkprov_look_timestamp_seconds > 900
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: zkprov has not checked this ensemble for 15 minutes"
          description: "Its other metrics are stale. Look at the watch, or at the timer that writes the metrics file."
      - alert: ZkprovWatchDown
        # a failed scrape removes the metrics of this watch, which silences the alerts above
        expr: up{job="zkprov"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the watch at {{ $labels.instance }} does not answer or is stale, so no alert about its ensembles can fire"
          description: "Look at the unit or the pod that runs `zkprov status --watch --listen`."
      - alert: ZkprovMetricsMissing
        expr: absent(zkprov_look_timestamp_seconds)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "there are no zkprov metrics, so no other alert about ZooKeeper can fire"
          description: "Look at the watch and at Prometheus' targets, or at the metrics file and its node_exporter."
