apiVersion: 1
providers:
  - name: Rutile
    type: file
    options:
      path: /etc/grafana/dashboards
