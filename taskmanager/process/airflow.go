package process

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"strings"

	"github.com/weirstream/weir/internal/control"
)

// This file declares what Tasks needs to run the tasks of Airflow DAGs. Airflow support is optional, so this package
// only has the interfaces and does not import their implementation.
//
// A task runs either on the real Airflow package (Airflow.Run), or as an ordinary command on the stand-in, Weir's own
// subset of that package. A current stand-in asks for variables and connections on demand (Airflow.Lookups), and is
// then not given them in advance.

// Bundles provides local copies of the folders that hold DAG files.
type Bundles interface {
	// Open returns the folder with a hash. It stays until release is called.
	Open(ctx context.Context, hash string) (folder string, release func(), err error)
}

// Airflow serves the tasks of Airflow DAGs. Its methods are called concurrently, once for each task.
type Airflow interface {
	// Run runs a task on the real Airflow package, and returns its answer. No process of the task is left when it
	// returns.
	Run(ctx context.Context, l *Launch) (json.RawMessage, error)
	// Lookups returns a socket on which a task of the stand-in package asks for variables and connections.
	Lookups(ctx context.Context, l *Launch) (socket *os.File, stop func(), err error)
}

// A Launch is a task that is ready to start.
type Launch struct {
	Task   control.RunTask
	Dir    string            // its own working directory
	Env    map[string]string // in addition to the inherited variables, with secrets revealed
	Out    io.Writer         // its log; safe for concurrent use
	Masker *Masker
}

// ErrUnwanted is the cause of a task's context if a user cancelled or cleared the task, or marked it as succeeded or
// failed.
var ErrUnwanted = errors.New("its run does not want it any more")

// usesLookups reports whether a task has a version of the stand-in that asks for variables and connections on demand.
func (o *TaskOptions) usesLookups(m control.RunTask) bool {
	return o.Airflow != nil && m.Files["airflow/_lookup.py"] != ""
}

// withoutPrefetched drops the secrets that the stand-in lists in advance for older task managers, which have no
// lookups.
func withoutPrefetched(env map[string]string) map[string]string {
	env = maps.Clone(env)
	maps.DeleteFunc(env, func(name, _ string) bool { return strings.HasPrefix(name, "SECRET_AIRFLOW_") })
	return env
}
