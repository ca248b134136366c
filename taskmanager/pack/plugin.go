package pack

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/stream/spi"
)

// This file loads a job's Go plugin into the process, and turns the loader's errors into advice for the user. It does
// not import Go's package plugin, which would make every program that uses packs larger and slower to link. Programs
// that load plugins register an opener through package goplugin.

// A PluginOpener loads a Go plugin into this process and returns one of its symbols.
type PluginOpener func(file, symbol string) (any, error)

// pluginOpener is nil in a program that loads no plugins.
var pluginOpener atomic.Pointer[PluginOpener]

// SetPluginOpener lets this process load plugins. Like a loaded plugin, it applies to the whole process.
// Package goplugin has the opener, and explains why this package does not.
func SetPluginOpener(open PluginOpener) { pluginOpener.Store(&open) }

// OpenPlugin loads a plugin into this process and returns the function that builds its job.
func OpenPlugin(so string) (func(map[string]string) (spi.Job, error), error) {
	open := pluginOpener.Load()
	if open == nil {
		return nil, errors.New("this program cannot load plugins: run the pack with weir, or build it with --static")
	}
	s, err := (*open)(so, symbol)
	if notMapped(err) {
		return nil, fmt.Errorf("no program can be run from %s: mount its disk without noexec, "+
			"or take another --dir: the system failed to map the plugin", filepath.Dir(so))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: build the pack again with this weir's own `weir build`", err)
	}
	f, ok := s.(func(map[string]string) (spi.Job, error))
	if !ok {
		return nil, fmt.Errorf("its symbol %s is a %T: build the pack again with this weir", symbol, s)
	}
	return f, nil
}

// notMapped reports whether the dynamic loader could not map a plugin, as on a disk that is mounted with noexec.
func notMapped(err error) bool {
	return err != nil && strings.Contains(err.Error(), "failed to map segment")
}
