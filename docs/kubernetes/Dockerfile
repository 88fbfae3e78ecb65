# What a pod of campaign.yaml runs: the simulator, compiled (npm ci builds). Built from the root of the repository.
FROM node:26-slim AS build
WORKDIR /rutile
COPY . .
RUN npm ci --no-audit --no-fund && npm prune --omit=dev --ignore-scripts

FROM node:26-slim
WORKDIR /rutile
# For the reports: the image has no clone to ask.
ARG COMMIT=""
ENV NODE_ENV=production RUTILE_COMMIT=$COMMIT
COPY --from=build /rutile/package.json ./
COPY --from=build /rutile/node_modules node_modules
COPY --from=build /rutile/dist dist
