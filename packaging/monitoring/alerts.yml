# Alert rules for Prometheus. Scrape all nodes of one cluster, the controllers too, under one job whose name begins with
# "kafka" or "ottla". The annotation "description" of each alert says what to do. See docs/operate/monitoring.md.
groups:
  - name: ottla
    rules:
      - alert: OttlaFinding
        expr: max by (job, finding, severity, object) (ottla_health_finding_objects) > 0
        for: 5m
        annotations:
          summary: "The cluster has the finding {{ $labels.finding }} {{ $labels.object }}"
          description: "Run ottla health, which names the consequence and the next command."

      - alert: KafkaNodeDown
        expr: up{job=~"(kafka|ottla).*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          description: "Look whether the process runs, and at the end of its log. If it runs, check ottla.http.listener and the network."

      - alert: KafkaNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has {{ $value }} active controllers, so failed leaders may not be replaced"
          description: "Start more than half of the controllers, and check that they reach each other. All of them must be scraped under one job."

      - alert: KafkaPartitionsOffline
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "Start the brokers that have their replicas. ottla topics --describe --unavailable-partitions names them."

      - alert: KafkaPartitionsUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions refuse records with acks=all"
          description: "Bring back the missing replicas. ottla topics --describe --under-min-isr-partitions names them."

      - alert: KafkaPartitionsAtMinIsr
        expr: count by (job) (kafka_cluster_partition_atminisr == 1 and kafka_cluster_partition_underreplicated == 1) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions refuse records with acks=all if they lose another replica"
          description: "Stop no further broker, and bring back the missing replicas. ottla topics --describe --at-min-isr-partitions names them."

      - alert: KafkaPartitionsUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions have a replica that is not in sync"
          description: "Find the broker with ottla topics --describe --under-replicated-partitions. Start it, or look at its disks and its network."

      - alert: KafkaBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are registered but do not serve"
          description: "Find them with ottla cluster list-endpoints --include-fenced-brokers. Start them, or unregister those that are gone for good."

      - alert: KafkaUncleanElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "A replica that was not in sync has become a leader, so acknowledged records may be lost"
          description: "Search the brokers' logs for \"committed records are removed\", tell the users of those topics, and review unclean.leader.election.enable."

      - alert: KafkaLeadersImbalanced
        expr: max by (job) (kafka_controller_kafkacontroller_preferredreplicaimbalancecount) > 0 and max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions are not led by their preferred replica"
          description: "Run ottla leader-election --election-type preferred --all-topic-partitions, or set auto.leader.rebalance.enable=true."

      - alert: KafkaReassignmentStuck
        expr: sum by (job) (kafka_server_replicamanager_reassigningpartitions) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions are still being reassigned"
          description: "List them with ottla reassign-partitions --list. Raise the throttle, start the target brokers, or cancel the reassignment."

      - alert: KafkaIsrShrinking
        expr: increase(kafka_server_replicamanager_isrshrinks_total[15m]) > 10
        labels: { severity: warning }
        annotations:
          summary: "Running followers keep falling behind {{ $labels.instance }}"
          description: "Run ottla why-slow to find the follower, and look at its disks, its CPU and its network."

      - alert: KafkaFollowerSlow
        expr: sum by (job, follower) (rate(ottla_follower_wait_seconds_total[5m])) / sum by (job, follower) (rate(ottla_follower_waits_total[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Producers with acks=all wait {{ $value | humanizeDuration }} for broker {{ $labels.follower }}"
          description: "Run ottla why-slow, which tells a slow disk from a slow network."

      - alert: KafkaAppendsSlow
        expr: kafka_network_requestmetrics_localtimems{request="Produce", quantile="0.95"} > 500
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in twenty appends on {{ $labels.instance }} takes {{ $value | humanize }} ms or more"
          description: "Look at the disks of this broker with iostat -x, and run ottla why-slow."

      - alert: KafkaLogDirectoryOffline
        expr: kafka_log_logmanager_logdirectoryoffline == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.logDirectory }} on {{ $labels.instance }} has failed"
          description: "Look at the disk with dmesg. Repair or replace it, then restart the broker."

      - alert: KafkaDiskNearlyFull
        expr: ottla_log_directory_free_bytes / ottla_log_directory_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.logDirectory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left"
          description: "Lower retention.ms or retention.bytes of large topics, move partitions to other brokers, or enlarge the disk. A full disk refuses records."

      - alert: KafkaCompactionFailing
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} damaged partitions on {{ $labels.instance }} are not compacted, and grow"
          description: "Find the file in the broker's log, and repair it as docs/operate/recovery.md describes under Damaged segments."

      - alert: KafkaTransactionHanging
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Open transactions hold up readers of read_committed in {{ $value }} partitions on {{ $labels.instance }}"
          description: "Find them with ottla transactions find-hanging, and end them with ottla transactions abort."

      - alert: KafkaGroupBehind
        expr: max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "Look at its members with ottla consumer-groups --describe. Start or add consumers, or delete the group if nobody uses it."

      - alert: KafkaRemoteCopiesBehind
        expr: kafka_server_brokertopicmetrics_remotecopylagsegments{topic!=""} > 0 unless increase(kafka_server_brokertopicmetrics_remotecopybytes_total[5m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} copies nothing of {{ $labels.topic }} to the object store, and {{ $value }} segments wait"
          description: "They stay on the disk until they are copied. The broker's log names the cause. Leave out topics with a copy lag, whose segments wait by design."

      - alert: KafkaMirrorFailed
        expr: sum by (job, mirror, topic) (ottla_mirror_failed) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Mirror {{ $labels.mirror }} has failed in {{ $value }} partitions of {{ $labels.topic }}"
          description: "They are not copied until you act. ottla cluster-mirrors --describe names the cause and the remedy."

      - alert: KafkaMirrorBehind
        expr: max by (job, mirror, topic) (ottla_mirror_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.topic }} is {{ $value | humanizeDuration }} behind the source of mirror {{ $labels.mirror }}"
          description: "A failover would lose that time. Run ottla cluster-mirrors --describe, and check the source, the network and the throttle."

      - alert: KafkaMirrorLagUnknown
        expr: count by (job, mirror, topic) (ottla_mirror_failed unless ottla_mirror_lag_seconds)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The lag of {{ $value }} partitions of {{ $labels.topic }} in mirror {{ $labels.mirror }} is unknown"
          description: "Their leaders have not caught up with the source. That is normal in a long first copy. Otherwise ottla cluster-mirrors --describe names the cause."

      - alert: KafkaMirrorLostRecords
        expr: sum by (job, mirror, topic) (increase(ottla_mirror_lost_offsets_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "The source of mirror {{ $labels.mirror }} has deleted records of {{ $labels.topic }} before they were copied"
          description: "The copy goes on behind the gap. Raise the retention on the source, or remove the cause of the lag."

      - alert: KafkaCertificateExpiring
        expr: ottla_listener_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Renew it with ottla secure --renew or at your own authority, and replace the file. The running node takes it."

      - alert: KafkaClientsRefused
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} turns away {{ $value | humanize }} connections a second"
          description: "Find the addresses and the reason in the broker's log, under \"connection closed by us\", and correct those clients' settings."

      - alert: KafkaOpenFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) kafka_server_kafkaserver_brokerstate
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the files that it may open"
          description: "Raise LimitNOFILE of the service, or find the clients that hold connections with ss -tn."
