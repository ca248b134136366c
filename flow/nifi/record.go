package nifi

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/nifi/jsondoc"
	"github.com/weirstream/weir/formats/record"
)

const (
	// Record is the function that returns a row as JSON. A flow passes it the name and the value of each column.
	Record = "nifi_record"
	// WholeValue is the name for the column record.Rest if it holds a JSON value, and not the text of some members.
	WholeValue = record.Rest + record.Rest
)

func recordJSON(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
	if len(a)%2 != 0 {
		return column.Scalar{}, fmt.Errorf("%s takes no arguments", Record)
	}
	object := new(jsondoc.Object)
	for i := 0; i < len(a); i += 2 {
		name := a[i].Text()
		switch value, err := columnValue(name, a[i+1]); {
		case err != nil:
			return column.Scalar{}, fmt.Errorf("%s: %s: %w", Record, name, err)
		case name == WholeValue && len(a) == 2:
			return column.TextOf(valueText(value, false)), nil
		case name == WholeValue, name == record.Rest:
			for key, member := range jsondoc.Children(value) {
				object.Set(key, member)
			}
		default:
			object.Set(name, value)
		}
	}
	return column.TextOf(jsondoc.Format(object)), nil
}

func columnValue(name string, x column.Scalar) (any, error) {
	switch {
	case x.Kind == column.NullScalar:
		return jsondoc.Parse("null")
	case x.Kind == column.FloatScalar:
		return jsondoc.Number(jsondoc.FormatDouble(x.Real)), nil
	case name == record.Rest:
		return jsondoc.ParseExact("{" + x.Text() + "}")
	}
	v, ok := x.Variant()
	if !ok {
		return nil, fmt.Errorf("%s is not a JSON value", x.Text())
	}
	text, err := v.MarshalJSON()
	if err != nil {
		return nil, err
	}
	return jsondoc.ParseExact(string(text))
}
