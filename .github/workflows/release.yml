# Publishes the package, the image and the notes when a tag such as v1.1.0 is pushed. It publishes the files that
# `npm run release` has checked, and begins only when all checks have passed. Its only secret is NPM_TOKEN.
#
# This workflow has been linted, but has never run. docs/internals/releasing.md has the steps around it.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

concurrency: release

defaults:
  run:
    shell: bash

# The jobs that run the code of dependencies have no credentials.
jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      - name: Compare the tag with the version
        run: |
          version=$(node --print 'require("./package.json").version')
          [[ "$GITHUB_REF_NAME" = "v$version" ]] ||
            { echo "the tag is $GITHUB_REF_NAME, but package.json has version $version"; exit 1; }
      - run: npm run release -- commit
      - run: npm test
      # npm accepts provenance only if the package names the repository that has built it.
      - name: Name this repository in the package
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "homepage=$url#readme" "bugs.url=$url/issues"
      - run: npm run release -- notes package
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: package
          path: .release
          include-hidden-files: true
          if-no-files-found: error

  # Each image is built on its own architecture, so its health check runs without emulation.
  image:
    strategy:
      matrix:
        include:
          - { architecture: amd64, os: ubuntu-24.04 }
          - { architecture: arm64, os: ubuntu-24.04-arm }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      - run: npm run release -- image
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: image-${{ matrix.architecture }}
          path: .release
          include-hidden-files: true
          if-no-files-found: error

  # npm comes first, because its token is the most likely to fail. Then nothing has been published.
  publish-package:
    needs: [package, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      id-token: write # for the provenance
    steps:
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: package
      - name: Publish to npm
        env:
          TOKEN: ${{ secrets.NPM_TOKEN }}
          CHANNEL: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
        run: |
          registry=$(npm config get registry)
          npm config set "${registry#https:}:_authToken" "${TOKEN:?add the secret NPM_TOKEN to the repository}"
          npm publish "./loggerhead-${GITHUB_REF_NAME#v}.tgz" --provenance --access public --tag "$CHANNEL"

  publish-image:
    needs: publish-package
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: image-*
      - name: Publish to GitHub's container registry
        env:
          TOKEN: ${{ github.token }}
          CHANNEL: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
        run: |
          version=${GITHUB_REF_NAME#v} name=ghcr.io/${GITHUB_REPOSITORY,,} images=()
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          for folder in image-*; do
            image=$name:$version-${folder#image-}
            docker load --input "$folder/loggerhead-$version-image.tar"
            docker tag "loggerhead:$version" "$image"
            docker push "$image"
            images+=("$image")
          done
          docker buildx imagetools create --tag "$name:$version" --tag "$name:$CHANNEL" "${images[@]}"

  publish-notes:
    needs: publish-image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: package
      - name: Create the release on GitHub
        env:
          GH_TOKEN: ${{ github.token }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: >
          gh release create "$GITHUB_REF_NAME" ./loggerhead-*.tgz --repo "$GITHUB_REPOSITORY" --verify-tag
          --notes-file notes.md --prerelease="$IS_PRERELEASE"
