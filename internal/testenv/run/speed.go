package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// linkFlags returns the flags of go test that make links cheaper. They are not in GOFLAGS, because the builds that tests
// start would inherit them.
func linkFlags() (flags []string) {
	if tags := os.Getenv("WEIR_TEST_TAGS"); tags != "" {
		flags = append(flags, "-tags="+tags)
	}
	if _, err := exec.LookPath("ld.gold"); err == nil {
		flags = append(flags, "-ldflags=-extldflags=-fuse-ld=gold")
	}
	return flags
}

// tempDirInMemory returns a folder in memory that has room for the files of the short tests and may hold programs, or
// "". Those tests create and sync so many small files that a disk's file system would take much of their time.
func tempDirInMemory() string {
	const dir, needed = "/dev/shm", 6 << 30
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) != nil || fs.Bavail*uint64(fs.Bsize) < needed {
		return ""
	}
	scratch, err := os.MkdirTemp(dir, "weir-test-")
	if err != nil {
		return ""
	}
	defer os.RemoveAll(scratch)
	probe := filepath.Join(scratch, "probe")
	if os.WriteFile(probe, []byte("#!/bin/sh\n"), 0o700) != nil || exec.Command(probe).Run() != nil {
		return ""
	}
	return dir
}

// bypassPythonShim puts the real python3 first on the PATH. The shim of a version manager takes longer to start than
// Python does, and the tests of DAGs start it hundreds of times.
func bypassPythonShim() error {
	if shim, _ := exec.LookPath("python3"); filepath.Base(filepath.Dir(shim)) != "shims" {
		return nil
	}
	python, err := exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output()
	if err != nil {
		return nil // the tests that need Python report it
	}
	return os.Setenv("PATH", filepath.Dir(string(python))+string(os.PathListSeparator)+os.Getenv("PATH"))
}
