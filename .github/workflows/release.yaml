# Publishes the release of a tag vX.Y.Z. CONTRIBUTING.md lists the settings that the repository needs.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  name:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      image: ${{ steps.name.outputs.image }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check the tag and name the image
        id: name
        run: |
          : "${REGISTRY:?set the repository variable REGISTRY to the host of a container registry}"
          version=$(make --silent version)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but CMakeLists.txt has version $version" >&2
            exit 1
          fi
          echo "image=$REGISTRY/${GITHUB_REPOSITORY,,}:$version" >>"$GITHUB_OUTPUT"

  build:
    needs: name
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04, pgo: 1}
          - {architecture: arm64, runner: ubuntu-24.04-arm, pgo: 0}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 300
    env:
      IMAGE: ${{ needs.name.outputs.image }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/free-disk
      - run: .github/in-debian make kube-tools TOOLS=helm release IMAGE="$IMAGE" PGO=${{ matrix.pgo }}
      - name: Run a cluster of these programs
        run: .github/in-debian make demo CHECK=1 PGO=${{ matrix.pgo }}
      - run: .github/in-debian make core-test-deps unit
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: build/dist
          if-no-files-found: error

  publish:
    needs: [name, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      IMAGE: ${{ needs.name.outputs.image }}
    steps:
      - uses: actions/download-artifact@v4
      - name: Join the files of both architectures
        run: |
          mkdir dist
          for architecture in arm64 amd64; do
            (cd "$architecture" && sha256sum --check SHA256SUMS && rm SHA256SUMS && cp -- * ../dist)
          done
          (cd dist && sha256sum -- *) >SHA256SUMS
      - name: Push the image and the charts
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          docker login --username "$REGISTRY_USER" --password-stdin "$REGISTRY" <<<"$REGISTRY_PASSWORD"
          for architecture in amd64 arm64; do
            docker load --input dist/eraftkdb-image_*_"$architecture".tar.gz
            docker tag "$IMAGE" "$IMAGE-$architecture"
            docker push "$IMAGE-$architecture"
          done
          docker buildx imagetools create --tag "$IMAGE" "$IMAGE-amd64" "$IMAGE-arm64"
          # The charts get a path of their own, because one of them has the image's name and tag.
          helm registry login --username "$REGISTRY_USER" --password-stdin "$REGISTRY" <<<"$REGISTRY_PASSWORD"
          for chart in eraftkdb-operator eraftkdb; do
            helm push "dist/$chart-${IMAGE##*:}.tgz" "oci://${IMAGE%:*}/charts"
          done
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes \
            --notes "Image for amd64 and arm64: \`$IMAGE\`. Charts: \`oci://${IMAGE%:*}/charts\`" dist/* SHA256SUMS
