package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

const (
	umaVersion   = "0.7.8"
	kafkaVersion = "4.4.0"
)

//go:embed pom.xml
var kafkaPOM []byte

// installUma returns the server in the package that UmaDB's makers publish on PyPI.
func installUma(ctx context.Context, cache string) (program string, _ error) {
	dir := filepath.Join(cache, "umadb-"+umaVersion)
	return filepath.Join(dir, "bin", "umadb"), installOnce(dir, func() error {
		if err := execute(ctx, "python3", "-m", "venv", dir); err != nil {
			return err
		}
		return execute(ctx, filepath.Join(dir, "bin", "pip"), "install", "--only-binary", ":all:", "umadb=="+umaVersion)
	})
}

// installKafka returns a directory with the jars of a broker, which Apache publishes on Maven Central.
func installKafka(ctx context.Context, cache string) (jars string, _ error) {
	dir := filepath.Join(cache, "kafka-"+kafkaVersion)
	return dir, installOnce(dir, func() error {
		pom := filepath.Join(dir, "pom.xml")
		if err := os.WriteFile(pom, kafkaPOM, 0o644); err != nil {
			return err
		}
		return execute(ctx, "mvn", "--quiet", "--batch-mode", "--file", pom, "-Dkafka.version="+kafkaVersion,
			"-DoutputDirectory="+dir, "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies")
	})
}

// installOnce lets install fill an empty directory, unless an earlier run has completed that.
func installOnce(dir string, install func() error) error {
	complete := filepath.Join(dir, "complete")
	if _, err := os.Stat(complete); err == nil {
		return nil
	}
	progress("installing %s", dir)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := install(); err != nil {
		return fmt.Errorf("install %s, which --systems can leave out: %w", filepath.Base(dir), err)
	}
	return os.WriteFile(complete, nil, 0o644)
}

func execute(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}
