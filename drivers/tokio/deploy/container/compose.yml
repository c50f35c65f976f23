# Four validators on one machine, which form a network by themselves. PUBLIC_HOST is the name or address
# at which players reach this machine. See drivers/docs/operate/deploying.md.
x-node: &node
  image: bitcraps
  # node-1 builds the image; parallel builds of one tag collide.
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # A stopping node waits up to a minute for its last backups.
  stop_grace_period: 75s
  environment: &environment
    BITCRAPS_FOUND: node-1:7714,node-2:7714,node-3:7714,node-4:7714
    BITCRAPS_PEERS: node-1:7711,node-2:7711,node-3:7711,node-4:7711

services:
  node-1:
    <<: *node
    build:
      context: ../../../..
      dockerfile: drivers/tokio/deploy/container/Dockerfile
    pull_policy: build
    environment:
      <<: *environment
      BITCRAPS_ADVERTISE: ${PUBLIC_HOST:-localhost}:7721
      BITCRAPS_WEB: 0.0.0.0:7713
    ports: ["7721:7711", "7713:7713"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    depends_on: [node-1]
    environment: { <<: *environment, BITCRAPS_ADVERTISE: "${PUBLIC_HOST:-localhost}:7722" }
    ports: ["7722:7711"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    depends_on: [node-1]
    environment: { <<: *environment, BITCRAPS_ADVERTISE: "${PUBLIC_HOST:-localhost}:7723" }
    ports: ["7723:7711"]
    volumes: ["node-3:/data"]
  node-4:
    <<: *node
    depends_on: [node-1]
    environment: { <<: *environment, BITCRAPS_ADVERTISE: "${PUBLIC_HOST:-localhost}:7724" }
    ports: ["7724:7711"]
    volumes: ["node-4:/data"]

volumes:
  node-1:
  node-2:
  node-3:
  node-4:
