// Command image writes a container image that has the program and nothing else: no shell and no package manager. It
// needs no engine for that. The file is an archive of the Open Container Initiative (image-spec v1, image-layout.md),
// and has the older manifest of Docker as well, so that every version of "docker load" and "podman load" takes it.
//
//	go run ./cmd/pharos/packaging/image BINARY ARCH VERSION FILE
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: image BINARY ARCH VERSION FILE")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func write(binary, arch, version, file string) error {
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH must be a Unix time in seconds: %w", err)
	}
	made := time.Unix(seconds, 0).UTC()
	layer, err := archive(made, content(program))
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestSpeed+1)
	if err != nil {
		return err
	}
	_, err = w.Write(layer)
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	out, err := layout(image{arch, strings.TrimPrefix(version, "v"), made, layer, packed.Bytes()})
	if err != nil {
		return err
	}
	return os.WriteFile(file, out, 0o644)
}

// entry is a file of an archive. A name that ends with / is a directory.
type entry struct {
	name string
	mode int64
	data []byte
}

// content returns the file system of a container.
func content(program []byte) []entry {
	var authorities bytes.Buffer // Certificate orders and webhooks need the public root CAs.
	for root := range bundle.Roots() {
		_ = pem.Encode(&authorities, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}) // a buffer takes everything
	}
	return []entry{
		{"etc/", 0o755, nil},
		{"etc/group", 0o644, []byte("root:x:0:\nnogroup:x:65534:\n")},
		{"etc/passwd", 0o644, []byte("root:x:0:0:root:/:/sbin/nologin\nnobody:x:65534:65534:nobody:/:/sbin/nologin\n")},
		{"etc/ssl/", 0o755, nil},
		{"etc/ssl/certs/", 0o755, nil},
		{"etc/ssl/certs/ca-certificates.crt", 0o644, authorities.Bytes()},
		{"tmp/", 0o1777, nil},
		{"usr/", 0o755, nil},
		{"usr/bin/", 0o755, nil},
		{"usr/bin/pharos", 0o755, program},
		{"var/", 0o755, nil},
		{"var/lib/", 0o755, nil},
		{"var/lib/pharos/", 0o700, nil},
	}
}

func archive(made time.Time, entries []entry) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		kind := byte(tar.TypeReg)
		if strings.HasSuffix(e.name, "/") {
			kind = tar.TypeDir
		}
		err := w.WriteHeader(&tar.Header{Typeflag: kind, Name: e.name, Mode: e.mode, Size: int64(len(e.data)), ModTime: made, Format: tar.FormatPAX})
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(e.data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

type image struct {
	arch, version string
	made          time.Time
	layer, packed []byte // the file system, plain and compressed
}

type object = map[string]any

// layout returns the whole archive of an image.
func layout(i image) ([]byte, error) {
	var err error
	encode := func(v any) []byte {
		text, failed := json.Marshal(v)
		err = errors.Join(err, failed)
		return text
	}
	digest := func(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
	describe := func(kind string, data []byte) object {
		return object{"mediaType": "application/vnd.oci.image." + kind, "digest": "sha256:" + digest(data), "size": len(data)}
	}
	config := encode(object{
		"architecture": i.arch, "os": "linux", "created": i.made.Format(time.RFC3339),
		"config": object{
			"Entrypoint": []string{"/usr/bin/pharos"}, "Cmd": []string{"serve", "--wait"}, "Env": []string{"PATH=/usr/bin"},
			"Volumes": object{"/var/lib/pharos": object{}}, "WorkingDir": "/",
			"Labels": object{
				"org.opencontainers.image.version": i.version, "org.opencontainers.image.licenses": "Apache-2.0",
				"org.opencontainers.image.source": "https://github.com/pharos-lb/pharos",
			},
		},
		"rootfs":  object{"type": "layers", "diff_ids": []string{"sha256:" + digest(i.layer)}},
		"history": []object{{"created": i.made.Format(time.RFC3339), "created_by": "make package"}},
	})
	manifest := encode(object{
		"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
		"config": describe("config.v1+json", config), "layers": []object{describe("layer.v1.tar+gzip", i.packed)},
	})
	name := "pharos:" + strings.ReplaceAll(i.version, "+", "-") // a tag has no plus
	described := describe("manifest.v1+json", manifest)
	described["platform"] = object{"architecture": i.arch, "os": "linux"}
	described["annotations"] = object{"io.containerd.image.name": "docker.io/library/" + name, "org.opencontainers.image.ref.name": name}
	blob := func(data []byte) string { return "blobs/sha256/" + digest(data) }
	entries := []entry{
		{"blobs/", 0o755, nil},
		{"blobs/sha256/", 0o755, nil},
		{blob(config), 0o644, config},
		{blob(i.packed), 0o644, i.packed},
		{blob(manifest), 0o644, manifest},
		{"index.json", 0o644, encode(object{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": []object{described}})},
		{"manifest.json", 0o644, encode([]object{{"Config": blob(config), "RepoTags": []string{name}, "Layers": []string{blob(i.packed)}}})},
		{"oci-layout", 0o644, []byte(`{"imageLayoutVersion":"1.0.0"}`)},
	}
	if err != nil {
		return nil, err
	}
	return archive(i.made, entries)
}
