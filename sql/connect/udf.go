package connect

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// functions has the Python functions of a session.
type functions struct{}

// Function implements frames.Env.
func (r *request) Function(m *wire.UDF, arguments []*column.Type) (syntax.Name, error) {
	return nil, errors.ErrUnsupported
}

// registerFunction is spark.udf.register.
func (r *request) registerFunction(m *wire.UDF) error { return errors.ErrUnsupported }

// mapInPython is mapInPandas or applyInPandas.
func (r *request) mapInPython(m *wire.Relation) (*frames.Source, error) {
	return nil, errors.ErrUnsupported
}
