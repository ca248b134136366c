flow: branches
source:
  kafka:
    topic: weather_raw
    fields: {station_id: string, temp_c: double}
steps:
  - route:
      # Roads may be icy.
      frost: temp_c < 0
      mild: otherwise
sinks:
  frost:
    steps:
      # For the gritters.
      - set: {alert: upper(station_id)}
      - name: only_alert
        select: [alert]
    kafka: alerts
  mild:
    kafka: readings
    failover: {files: /data/overflow}
errors:
  retry: {times: 3}
  then: {delta: quarantine.branches}
