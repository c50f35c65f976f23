content_type_overrides:
  application/openmetrics-text: text/plain
  application/x-ndjson: application/octet-stream
