package connect

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/wire"
)

// saveTable is saveAsTable or insertInto.
func (r *request) saveTable(m *wire.Write) error { return errors.ErrUnsupported }

// writeTo is DataFrame.writeTo.
func (r *request) writeTo(m *wire.WriteV2) error { return errors.ErrUnsupported }

// mergeInto is DataFrame.mergeInto.
func (r *request) mergeInto(m *wire.MergeInto) error { return errors.ErrUnsupported }

// sqlCommand is spark.sql. It returns a query as it is, and runs any other statement and returns its rows.
func (r *request) sqlCommand(m *wire.Relation) (*wire.Relation, error) {
	return nil, errors.ErrUnsupported
}

// catalogCall is a method of spark.catalog.
func (r *request) catalogCall(m *wire.Catalog) (*column.Batch, error) {
	return nil, errors.ErrUnsupported
}
