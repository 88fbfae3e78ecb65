# The node image. Build it from the root of the repository:
#   docker build -f deploy/Dockerfile -t rutile .
FROM node:26-slim AS build
WORKDIR /opt/rutile
COPY . .
RUN npm ci --no-audit --no-fund \
  && npm install --save-prod --ignore-scripts --no-audit --no-fund @aws-sdk/credential-providers@3.1204.0 \
  && npm prune --omit=dev --ignore-scripts \
  && rm -r dist/test dist/bench \
  && chmod +x dist/cli/main.js

FROM node:26-slim
ENV NODE_ENV=production
COPY --from=build /opt/rutile/package.json /opt/rutile/LICENSE /opt/rutile/deploy/probe.mjs /opt/rutile/
COPY --from=build /opt/rutile/node_modules /opt/rutile/node_modules
COPY --from=build /opt/rutile/dist /opt/rutile/dist
RUN ln -s /opt/rutile/dist/cli/main.js /usr/local/bin/rutile \
  && install -d -o 1000 -g 1000 /var/lib/rutile
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
WORKDIR /var/lib/rutile
EXPOSE 2379 2380 20160-20175 20180-20196
ENTRYPOINT ["rutile"]
CMD ["--help"]
