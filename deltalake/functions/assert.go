package functions

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
)

// assertTrue is assert_true. As in Spark, it returns null, and a condition that is null fails.
func assertTrue(a []column.Scalar) (column.Scalar, error) {
	if a[0] == column.BoolOf(true) {
		return column.Scalar{}, nil
	}
	message, err := argument(a[1], 's')
	if err != nil {
		return column.Scalar{}, err
	}
	return column.Scalar{}, errors.New(message.Str)
}
