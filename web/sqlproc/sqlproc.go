// Package sqlproc runs a statement in the program weir-sql, because weir itself does not link DuckDB.
//
// The parent starts weir-sql with Flag and writes one Request as JSON to its standard input. The child writes one
// Response to its standard output and exits. The end of the standard input cancels the statement, so a child does not
// outlive a parent that is killed. Package node/offload chooses the node that is the parent.
//
// Concurrency: each call has a process of its own. Durability: that of the statement's commit.
package sqlproc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/project/python"
)

// Flag makes weir-sql serve one Request.
const Flag = "--serve-request"

// Grammars are those of the dialects that a request can name.
var Grammars = map[string]syntax.Dialect{"": syntax.DuckDB, "duckdb": syntax.DuckDB, "spark": syntax.Spark, "flink": syntax.Flink}

// A Request is a statement with everything that the job manager knows about its caller and the cluster.
type Request struct {
	api.SQLRequest // with its defaults filled in

	Lake   string // with secrets resolved, which is why it is not an argument
	Person catalog.Person
	Who    string            // NAME@ADDRESS, for the lake's history of statements
	IDs    map[string]string // of the names that can be given grants; nil: anyone
	Sinks  []catalog.Sink    // tables that jobs write, which cannot be dropped or renamed

	Functions python.Remote

	Kafka map[string]string // the settings of the Kafka connections, with secrets resolved; nil for a viewer
}

// A Response has a result or an error.
type Response struct {
	Result api.SQLResult
	Error  *api.Error
	Events []catalog.Event // which Run reports to the observer of its context
}

// Executable returns the path of weir-sql.
func Executable() (string, error) {
	const name = "weir-sql"
	if exe, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(exe), name)
		if _, err := os.Stat(beside); err == nil {
			return beside, nil
		}
	}
	if found, err := exec.LookPath(name); err == nil {
		return found, nil
	}
	return "", fmt.Errorf("SQL runs in a program of its own, %s, which is neither beside weir nor on the PATH: "+
		"copy it from the folder bin of your clone or release archive", name)
}

// Command is the offload.Command of weir-sql.
func Command() ([]string, error) {
	executable, err := Executable()
	return []string{executable, Flag}, err
}

// Run runs a statement in a new process, and returns when that has ended. The Kafka of req has references in place of
// secrets, and its Lake is not needed.
func Run(ctx context.Context, router *offload.Router, req Request) (api.SQLResult, error) {
	var stdout bytes.Buffer
	exit, err := router.Run(ctx, offload.Call{
		Program: offload.Statement, Request: req, Kafka: req.Kafka,
		Here: Command, OnlyHere: req.Functions.Dir != "",
	}, &stdout)
	var resp Response
	answered := json.Unmarshal(stdout.Bytes(), &resp) == nil
	for _, e := range resp.Events {
		catalog.Observe(ctx, e)
	}
	switch {
	case answered && resp.Error == nil:
		return resp.Result, nil // also if the cancellation came too late
	case ctx.Err() != nil:
		return api.SQLResult{}, ctx.Err()
	case answered:
		return api.SQLResult{}, resp.Error
	case err != nil:
		return api.SQLResult{}, err
	}
	return api.SQLResult{}, api.Errorf(api.Internal,
		"weir-sql ended without a result (%s), and may be of another version than weir: %.500s", exit.Status, exit.Stderr)
}
