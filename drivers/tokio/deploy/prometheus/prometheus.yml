# Scrapes nodes that run with `--monitor 0.0.0.0:7714`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: bitcraps
    static_configs:
      - targets:
          - node-1.example:7714
          - node-2.example:7714
          - node-3.example:7714
          - node-4.example:7714
