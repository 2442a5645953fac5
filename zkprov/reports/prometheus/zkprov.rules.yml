# Prometheus alerts for the metrics of zkprov, from `--listen` or from `--metrics-file`.
# Load this file with `rule_files` in prometheus.yml, and name the job that scrapes a watch `zkprov`.
# A timer that runs `zkprov check --metrics-file` should do so at least every five minutes.
# The command in a description gets the options that select its ensemble from the metric zkprov_selection_info.
groups:
  - name: zkprov
    rules:
      # An ordinary change takes servers down. It excuses that until one of its steps has taken 10 minutes.
      - record: ensemble:zkprov_run_step:advancing
        expr: zkprov_run_step > 0 and zkprov_unfinished_run == 0 and changes(zkprov_run_step[10m]) > 0
      - alert: ZooKeeperUnsafe
        expr: zkprov_verdict{verdict="unsafe"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: a second leader, a lost history or another danger to the data"
          description: >-
            Change nothing. Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it shows the evidence and what to do.
      - alert: ZooKeeperQuorumLost
        # A watch serves one survey while the next waits for a slow host. That one survey may have met an election.
        expr: >-
          zkprov_quorum == 0 unless (zkprov_look_age_seconds
          and changes((zkprov_look_timestamp_seconds and zkprov_quorum == 0)[1h:15s]) == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: no quorum or no server answers, so no client can write"
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it names the servers that are down, and how to start them safely.
      - alert: ZooKeeperQuorumFlapping
        # in a crash loop, no single outage may last for a minute; the comparison leaves out NaN
        expr: resets((zkprov_quorum >= 0)[15m:15s]) > 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.ensemble }}: the quorum was lost {{ $value }} times in 15 minutes"
          description: >-
            A server may be in a crash loop. Run `zkprov status --watch
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}` to see which.
      - alert: ZooKeeperQuorumUnknown
        # the metric is NaN then
        expr: zkprov_quorum != 0 and zkprov_quorum != 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: zkprov cannot determine whether clients can write"
          description: >-
            Certificates may have expired, or names may not resolve. Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`.
      - alert: ZooKeeperIncident
        # those that are no danger to the data, such as the full disk of one member
        expr: zkprov_incident > 0 unless ignoring (shape, verdict) zkprov_verdict{verdict="unsafe"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: zkprov sees the incident {{ $labels.shape }}"
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it shows the evidence and what to do.
      - alert: ZooKeeperDegraded
        # The 2 minutes bridge the moments in which a server in a crash loop serves. Other alerts cover a lost or
        # unknown quorum. The last lines excuse an upgrade that soaks, in which only the releases differ.
        expr: >-
          max without (verdict) (max_over_time(zkprov_verdict{verdict=~"degraded|unknown"}[2m])) == 1
          and max_over_time(zkprov_quorum[2m]) == 1
          unless ensemble:zkprov_run_step:advancing
          unless (zkprov_run_step > 0 and zkprov_unfinished_run == 0
          and ignoring (verdict) zkprov_verdict{verdict="degraded"} == 1
          unless ignoring (gate, verdict) zkprov_gate{gate!="release", verdict="fail"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.ensemble }}: clients can write, but a member is down, or another check does not pass
            {{- range printf "zkprov_gate{ensemble=%q, verdict='fail'}" $labels.ensemble | query | sortByLabel "gate" -}}
            ; `{{ .Labels.gate }}` fails{{ end }}
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it names the server, and what to do.
      - alert: ZooKeeperToleratesNoFailure
        expr: zkprov_voters_spare == 0 and zkprov_voters > 1 unless ensemble:zkprov_run_step:advancing
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: if one more voter fails, the quorum is lost"
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}` to see which servers are down.
      - alert: ZooKeeperHazard
        # the 5 minutes bridge a survey in which a host gave no answer
        expr: max_over_time(zkprov_hazard[5m]) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: a warning will become an outage or lose data: {{ $labels.kind }}"
          description: >-
            Run `zkprov check
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it names the server, and what to do.
      - alert: ZkprovRunUnfinished
        expr: zkprov_unfinished_run == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: a change was interrupted, and other changes are refused until it is over"
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}`: it shows how to resume or abort the change.
      - alert: ZkprovRunStuck
        # if you give --soak or --settle more than 2 hours, raise `for`
        expr: zkprov_run_step > 0 and zkprov_unfinished_run == 0 unless ensemble:zkprov_run_step:advancing
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.ensemble }}: a change has been at step {{ $value }} for 2 hours, and other changes are refused"
          description: >-
            Run `zkprov status
            {{ range printf "zkprov_selection_info{ensemble=%q, instance=%q}" $labels.ensemble $labels.instance | query -}}
            {{ .Labels.options }}{{ end }}` to see who runs it, and look at the output of that run.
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
