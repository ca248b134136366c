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

// This file has LakeAccess, a plain description of a reader that can be sent to a helper process. That process reads
// the grants itself, for example when it previews a flow or runs a query.

// A LakeAccess says which tables somebody may read. It can be passed to another process.
type LakeAccess struct {
	Lake           string // with the values of secrets
	catalog.Person        // the reader
	OnlyLake       bool   // tables at other paths and URLs are refused
	Files          FileRules
	KafkaKinds     []string // the connectors that use Kafka connections, such as the one for Flume's channels
}

// MayRead returns why the table that a job names by path may not be read, or nil.
func (a LakeAccess) MayRead(ctx context.Context, path string) error {
	if a.OnlyLake && !isPlainName(path) {
		return fmt.Errorf("%s is not the name of a table in the cluster's lake, and no other table can be read here", path)
	}
	return a.MayReadDataset(ctx, spec.Dataset{Kind: spec.LakeTable, Name: path})
}

// MayReadDataset returns why the grants do not allow reading a dataset, or nil.
func (a LakeAccess) MayReadDataset(ctx context.Context, d spec.Dataset) error {
	p, err := a.Permit(ctx)
	if err != nil {
		return err
	}
	return p.May(ctx, "this reads", d, catalog.Select)
}

// isPlainName reports whether a path can only mean the table of the lake that the grants take it for. The lake's own
// folders, such as _trash, hold rows of any database.
func isPlainName(path string) bool {
	return fs.ValidPath(path) && !strings.ContainsAny(path, `:?#%\`) && !strings.ContainsAny(path[:1], "_.")
}

// Tables returns what finds the tables of an SQL job with next, if they may be read.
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
