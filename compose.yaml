# Three nodes on this machine, for development: `docker compose up`. The HTTP API is on http://localhost:8080.
# See docs/operating/deployment.md.
x-node: &node
  build: .
  restart: unless-stopped
  healthcheck:
    # Report healthy once the cluster and its HTTP API can serve requests. `docker compose up --wait` waits for this.
    test:
      - CMD
      - node
      - --input-type=module
      - -e
      - |
        const pages = ['9464/readyz', '8080/v1/openapi.json']
        const responses = await Promise.all(pages.map((page) => fetch('http://127.0.0.1:' + page)))
        process.exit(responses.every(({ ok }) => ok) ? 0 : 1)
    interval: 5s
    timeout: 5s
    start_period: 30s

x-environment: &environment
  DECREE_NODE_IPS: node-1,node-2,node-3
  DECREE_LISTEN: 0.0.0.0
  DECREE_HTTP: 0.0.0.0:8080

services:
  node-1:
    <<: *node
    environment: { <<: *environment, DECREE_MY_IP: node-1 }
    volumes: ["data-1:/var/lib/decree"]
    # Publish on localhost only, because any client that can reach the port can read and write all data.
    ports: ["127.0.0.1:8080:8080"]
  node-2:
    <<: *node
    environment: { <<: *environment, DECREE_MY_IP: node-2 }
    volumes: ["data-2:/var/lib/decree"]
  node-3:
    <<: *node
    environment: { <<: *environment, DECREE_MY_IP: node-3 }
    volumes: ["data-3:/var/lib/decree"]

volumes:
  data-1:
  data-2:
  data-3:
