package nifi

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/flow/nifi/jsondoc"
	"github.com/weirstream/weir/formats/record"
)

func recordJSON(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
	if len(a)%2 != 0 {
		return column.Scalar{}, fmt.Errorf("%s takes no arguments", extension.RecordFunction)
	}
	object := new(jsondoc.Object)
	for i := 0; i < len(a); i += 2 {
		name := a[i].Text()
		switch value, err := columnValue(name, a[i+1]); {
		case err != nil:
			return column.Scalar{}, fmt.Errorf("%s: %s: %w", extension.RecordFunction, name, err)
		case name == extension.WholeValue && len(a) == 2:
			return column.TextOf(valueText(value, false)), nil
		case name == extension.WholeValue, name == record.Rest:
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
