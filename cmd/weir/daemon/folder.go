package daemon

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

// A log file is rotated when it has LogMiB, and logsKept old files are kept.
const (
	LogMiB   = 64
	logsKept = 3
)

// OpenFolder locks the folder of a process and opens its log, which becomes the default logger. logCopy, unless it is
// nil, also gets every line. flag names the folder in errors, and leave closes and unlocks everything.
func OpenFolder(flag, dir, file string, logCopy io.Writer, secrets *secret.Store) (log *slog.Logger, lines *Logs, leave func() error, err error) {
	unlock, err := LockDir(flag, dir)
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
	lines = &Logs{Jobs: joblog.NewRecorder(clock.Wall(), secrets.HideLine)}
	log = lines.Jobs.Logger(slog.New(secrets.Handler(log.Handler())))
	slog.SetDefault(log)
	changes := filepath.Join(dir, "audit.log")
	f, err := OpenRotated(changes, LogMiB)
	if err == nil {
		lines.Audit, err = web.NewAudit(changes, f, log)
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
	f, err := OpenRotated(cmp.Or(file, filepath.Join(dir, "weir.log")), LogMiB)
	if err != nil {
		return nil, nil, fmt.Errorf("--log: %w", err)
	}
	return slog.New(slog.NewTextHandler(f, nil)), func() { f.Close() }, nil
}

// OpenRotated opens a log file that is renamed when it has so many MiB.
func OpenRotated(path string, mib int) (io.WriteCloser, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err // the library would rename whatever is there
	}
	return &lumberjack.Logger{Filename: path, MaxSize: mib, MaxBackups: logsKept}, f.Close()
}

// Logs holds the logs that a process writes besides its own.
type Logs struct {
	Audit *web.Audit       // of what users change; nil: nobody writes it down
	Jobs  *joblog.Recorder // of the logs of jobs; nil: the cluster has its own
}
