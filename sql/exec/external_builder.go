package exec

import (
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/sql/udf"
)

// An extBuilder adds the operators that call other systems. exec.Options describes its fields.
type extBuilder struct {
	*opBuilder
	Connectors *spec.Registry
	Lake, User string
	Functions  udf.Bundle
	Python     *udf.Runtime
}
