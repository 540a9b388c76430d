# An example for Prometheus. docs/MONITORING.md explains it under "Metrics".

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - kvapp.rules.yml

scrape_configs:
  # The alerts work best with this job name, and the label `cluster`. List the HTTP port of every
  # server: the --bind port plus 2000, unless --http-port is set.
  - job_name: kvapp
    # If the cluster has users:
    # basic_auth:
    #   username: monitor
    #   password_file: /etc/prometheus/kvapp-password
    # If the servers require TLS:
    # scheme: https
    # tls_config:
    #   ca_file: /etc/prometheus/kvapp-ca.pem
    static_configs:
      - targets:
          - 127.0.0.11:10080
          - 127.0.0.12:10080
          - 127.0.0.13:10080
        labels:
          cluster: main
      # With shards, list each shard's servers separately, and add its number:
      #     shard: "0"
      # - targets: [127.0.0.21:10080, 127.0.0.22:10080, 127.0.0.23:10080]
      #   labels: {cluster: main, shard: "1"}
