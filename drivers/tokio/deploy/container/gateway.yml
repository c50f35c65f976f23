# A gateway. See drivers/docs/host/gateway.md.
name: bitcraps-gateway

services:
  gateway:
    image: bitcraps
    build:
      context: ../../../..
      dockerfile: drivers/tokio/deploy/container/Dockerfile
    command: [gateway, "${DOMAIN:?set DOMAIN to the name of this server}", --listen, "0.0.0.0:8443"]
    ports: ["0.0.0.0:443:8443", "0.0.0.0:7842:7842/udp"]
    volumes: ["data:/data"]
    # The image's health check is for nodes.
    healthcheck: { disable: true }
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 512m
    restart: unless-stopped

volumes:
  data:
