package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/web"
)

// A log file is renamed when it has so many MiB, and so many of those are kept.
const (
	logMiB   = 64
	logsKept = 3
)

// moveIn takes the folder of a process for itself and opens its log, which is that of plugins
// too. logCopy, unless it is nil, also gets every line of the log.
func moveIn(flag, dir, file string, logCopy io.Writer, secrets *secret.Store) (log *slog.Logger, lines *kept, leave func() error, err error) {
	unlock, err := lockDir(flag, dir)
	if err != nil {
		return nil, nil, nil, err
	}
	log, done, err := openLog(file, dir)
	if err != nil {
		return nil, nil, nil, errors.Join(err, unlock())
	}
	if logCopy != nil {
		log = slog.New(slog.NewMultiHandler(log.Handler(), slog.NewTextHandler(logCopy, nil)))
	}
	lines = &kept{jobs: joblog.NewRecorder(clock.Wall(), secrets.HideLine)}
	log = lines.jobs.Logger(slog.New(secrets.Handler(log.Handler())))
	slog.SetDefault(log)
	changes := filepath.Join(dir, "audit.log")
	f, err := rotated(changes, logMiB)
	if err == nil {
		lines.audit, err = web.NewAudit(changes, f, log)
	}
	if err != nil {
		done()
		return nil, nil, nil, errors.Join(fmt.Errorf("the audit log: %w", err), unlock())
	}
	return log, lines, func() error { done(); return errors.Join(f.Close(), unlock()) }, nil
}

func openLog(file, dir string) (*slog.Logger, func(), error) {
	if file == "-" {
		return slog.New(slog.NewTextHandler(os.Stderr, nil)), func() {}, nil
	}
	f, err := rotated(cmp.Or(file, filepath.Join(dir, "weir.log")), logMiB)
	if err != nil {
		return nil, nil, fmt.Errorf("--log: %w", err)
	}
	return slog.New(slog.NewTextHandler(f, nil)), func() { f.Close() }, nil
}

// rotated opens a log file that is renamed when it has so many MiB.
func rotated(path string, mib int) (io.WriteCloser, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err // the library would rename whatever is there
	}
	return &lumberjack.Logger{Filename: path, MaxSize: mib, MaxBackups: logsKept}, f.Close()
}

// emptyDir removes a folder that weir made; it refuses any other.
func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--fresh: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "raft")); err != nil {
		return fmt.Errorf("--fresh: %s is not empty and was not made by weir dev: choose another --dir", dir)
	}
	unlock, err := lockDir("dir", dir)
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(dir), unlock())
}
