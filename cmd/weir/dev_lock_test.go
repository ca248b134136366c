package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/cmd/weir/daemon"
)

// A second weir dev or agent over one folder ends at once, and --fresh does not empty it.
func TestDevLocksItsFolder(t *testing.T) {
	runsServers(t)
	dir := t.TempDir()
	held := filepath.Join(dir, "raft")
	if err := os.Mkdir(held, 0o755); err != nil {
		t.Fatal(err)
	}
	unlock, err := daemon.LockDir("dir", dir)
	if err != nil {
		t.Fatal(err)
	}
	flow := filepath.Join(t.TempDir(), "f.yaml")
	if err := os.WriteFile(flow, []byte("flow: f\nsource: {files: a}\nsink: console\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"dev", "--dir", dir}, {"dev", "--fresh", "--dir", dir}, {"agent", flow, "--state", dir}} {
		if _, _, err := weir(t, args...); err == nil || !strings.Contains(err.Error(), "another weir runs in "+dir+": stop it") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v: error %v", args, err)
		}
	}
	if _, err := os.Stat(held); err != nil {
		t.Error(err)
	}
	if err := unlock(); err != nil {
		t.Fatal(err)
	}
	if unlock, err = daemon.LockDir("dir", dir); err != nil {
		t.Fatal(err)
	}
	if err := unlock(); err != nil {
		t.Fatal(err)
	}
}

// With nothing to wait for --until-done ends with a word.
func TestDevUntilDoneWithoutJobs(t *testing.T) {
	runsServers(t)
	_, _, err := weir(t, "dev", "--dir", t.TempDir(), "--listen", "", "--kafka", "127.0.0.1:9", "--until-done")
	if err == nil || !strings.Contains(err.Error(), "--until-done waits for jobs") || strings.Contains(err.Error(), "\n") {
		t.Errorf("error %v", err)
	}
}
