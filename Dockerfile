# A Decree node and the client. See docs/operating/deployment.md. `.ci/run release newest` tests the Node.js version below.
ARG NODE=26.15.1

FROM node:${NODE}-bookworm-slim AS sources
WORKDIR /build
COPY package.json package-lock.json ./

FROM sources AS packages
# Native modules come prebuilt, so no install scripts need to run.
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund

FROM sources AS build
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# The image runs the contents of the npm package.
RUN npm pack --quiet && mkdir /package && tar -xzf decree-*.tgz -C /package --strip-components=1
# The pg package and its dependencies, for --store postgres://….
RUN mkdir /optional && cp -r --parents -t /optional $(npm query '#pg, #pg *' \
  | node -p 'JSON.parse(fs.readFileSync(0)).map(({ location }) => location).join(" ")')

FROM node:${NODE}-bookworm-slim
WORKDIR /opt/decree
COPY --from=packages /build/node_modules node_modules
# The Redis client, for --store redis://…. It has no dependencies.
COPY --from=build /build/node_modules/@redis node_modules/@redis
COPY --from=build /optional/node_modules node_modules
COPY --from=build /package .
RUN chmod +x dist/client/main.js && ln -s "$PWD/dist/client/main.js" /usr/local/bin/decree-client \
  && mkdir /var/lib/decree && chown node:node /var/lib/decree
ENV NODE_ENV=production \
  DECREE_DATA_DIR=/var/lib/decree \
  DECREE_METRICS=127.0.0.1:9464
VOLUME /var/lib/decree
EXPOSE 50051
# The `node` user. The ID is numeric because Kubernetes cannot verify that a named user is not root.
USER 1000:1000
# Check only that the process is up. Losing the majority is not a reason to replace a container.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9464/healthz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
# Run without a shell, so that the node receives the signals that stop the container.
ENTRYPOINT ["node", "dist/node/main.js"]
