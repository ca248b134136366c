package access

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// This file defines LakeAccess, which identifies a user of the lake with plain data, so that it can be sent to a child
// process. That process reads the grants itself, for example when it previews a flow or runs a query. A table or a
// function is handed to the SQL planner only after the user's right to read it has been checked.

// A LakeAccess holds all that is needed to decide which tables a user may read.
type LakeAccess struct {
	Lake           string // the lake's location, with secrets resolved
	catalog.Person        // the reader
	OnlyLake       bool   // tables at other paths and URLs are refused
	Files          FileRules
	KafkaKinds     []string // the connectors that use Kafka connections, such as the one for Flume's channels
}

// MayRead returns an error unless the user may read the table at a path.
func (a LakeAccess) MayRead(ctx context.Context, path string) error {
	if a.OnlyLake && !isPlainName(path) {
		return fmt.Errorf("%s is not the name of a table in the cluster's lake, and no other table can be read here", path)
	}
	return a.MayReadDataset(ctx, spec.Dataset{Kind: spec.LakeTable, Name: path})
}

// MayReadDataset returns an error unless the user may read a dataset.
func (a LakeAccess) MayReadDataset(ctx context.Context, d spec.Dataset) error {
	p, err := a.Permit(ctx)
	if err != nil {
		return err
	}
	return p.May(ctx, "this reads", d, catalog.Select)
}

// isPlainName reports whether a path is an ordinary table name, which cannot lead out of the lake or to another table.
// It also rejects the lake's internal folders, such as _trash, which hold rows of any database.
func isPlainName(path string) bool {
	return fs.ValidPath(path) && !strings.ContainsAny(path, `:?#%\`) && !strings.ContainsAny(path[:1], "_.")
}

// Tables wraps the table resolver of an SQL job, so that it returns only tables and functions that the user may read.
func (a LakeAccess) Tables(ctx context.Context, next streaming.Lake) streaming.Lake {
	return readableTables{a, ctx, next}
}

type readableTables struct {
	access LakeAccess
	ctx    context.Context
	next   streaming.Lake
}

// Function implements streaming.FunctionLake. Calling a function needs the same right as reading a table.
func (t readableTables) Function(name string) (*udf.Routine, error) {
	r, err := streaming.FunctionOf(t.next, name)
	if r == nil {
		return nil, err
	}
	if err := t.access.MayRead(t.ctx, name); err != nil {
		return nil, err
	}
	return r, nil
}

func (t readableTables) Table(name string) (*streaming.LakeTable, error) {
	if err := t.access.MayRead(t.ctx, name); err != nil {
		return nil, err
	}
	return t.next.Table(name)
}
