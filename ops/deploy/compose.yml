# Three nodes on one machine, for evaluation; in production, run one node per machine. README.md explains how to create bank/ and the image.
x-node: &node
  image: fen:latest
  # Needed to read bank/, which another user may own. By default the image runs as a dedicated user.
  user: "0:0"
  restart: on-failure
  stop_grace_period: 30s
  ulimits:
    nofile: 65536

services:
  node-1:
    <<: *node
    command: ["fen", "start", "--config", "/etc/fen/node.toml"]
    networks: { fen: { ipv4_address: 10.77.0.11 } }
    ports: ["127.0.0.1:7001:7001"]
    volumes: ["./bank/node-1:/etc/fen:ro", "node-1:/var/lib/fen"]
  node-2:
    <<: *node
    command: ["fen", "start", "--config", "/etc/fen/node.toml"]
    networks: { fen: { ipv4_address: 10.77.0.12 } }
    ports: ["127.0.0.1:7002:7001"]
    volumes: ["./bank/node-2:/etc/fen:ro", "node-2:/var/lib/fen"]
  node-3:
    <<: *node
    command: ["fen", "start", "--config", "/etc/fen/node.toml"]
    networks: { fen: { ipv4_address: 10.77.0.13 } }
    ports: ["127.0.0.1:7003:7001"]
    volumes: ["./bank/node-3:/etc/fen:ro", "node-3:/var/lib/fen"]

networks:
  fen:
    ipam:
      config:
        - subnet: 10.77.0.0/24

volumes:
  node-1:
  node-2:
  node-3:
