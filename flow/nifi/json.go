package nifi

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow/nifi/el"
	"github.com/weirstream/weir/flow/nifi/jolt"
	"github.com/weirstream/weir/flow/nifi/jsondoc"
	"github.com/weirstream/weir/internal/regex"
)

func read(document any, text string) (any, error) {
	path, err := el.JSONPath(text)
	if err != nil {
		return nil, err
	}
	value, err := path.Read(document)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", text, err)
	}
	return value, nil
}

func valueText(value any, spellsNull bool) string {
	if value == nil && !spellsNull {
		return ""
	}
	return jsondoc.Text(value)
}

// readPaths does the work of EvaluateJsonPath.
func readPaths(c call) (column.Scalar, error) {
	document, invalid := el.JSONDocument(c.args[0])
	has, err := options(c.args[1], "scalar", "null", "required")
	if err = errors.Join(invalid, err); err != nil {
		return column.Scalar{}, err
	}
	found := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.pairs)) {
		switch value, err := read(document, c.pairs[name]); {
		case errors.Is(err, jsondoc.ErrNotFound) && !has["required"]:
		case err != nil:
			return column.Scalar{}, err
		case has["scalar"] && !jsondoc.IsScalar(value):
			return column.Scalar{}, fmt.Errorf("%s is an array or an object: remove the option scalar to get its JSON", c.pairs[name])
		default:
			found[name] = valueText(value, has["null"])
		}
	}
	return objectOf(found), nil
}

const maxRepeatedBytes = 256 << 20

// splitJSON does the work of SplitJson. Each element becomes an object of its text and the given names and values.
func splitJSON(c call) (column.Scalar, error) {
	document, invalid := el.JSONDocument(c.args[0])
	has, err := options(c.args[1], "null")
	if err = errors.Join(invalid, err); err != nil {
		return column.Scalar{}, err
	}
	value, err := read(document, c.args[2])
	if err != nil {
		return column.Scalar{}, err
	}
	array, ok := value.(*jsondoc.Array)
	if !ok {
		return column.Scalar{}, fmt.Errorf("%s is not an array", c.args[2])
	}
	size := 0
	for _, value := range c.pairs {
		size += len(value) * len(array.Items)
	}
	if size > maxRepeatedBytes {
		return column.Scalar{}, fmt.Errorf("the attributes of %d elements exceed %d MiB: pass shorter ones", len(array.Items), maxRepeatedBytes>>20)
	}
	items := make([]column.Scalar, len(array.Items))
	for i, item := range array.Items {
		c.pairs["line"] = valueText(item, has["null"])
		items[i] = objectOf(c.pairs)
	}
	return column.Nest(nil, items), nil
}

var compileJolt = regex.Cached(jolt.Compile)

func transform(c call) (column.Scalar, error) {
	document, invalid := jsondoc.Parse(c.args[0])
	chain, err := compileJolt(c.args[1])
	if err = errors.Join(invalid, err); err != nil {
		return column.Scalar{}, err
	}
	document, err = chain(document)
	if err != nil {
		return column.Scalar{}, err
	}
	return column.TextOf(jsondoc.Format(document)), nil
}

func flatten(c call) (column.Scalar, error) {
	document, err := jsondoc.Parse(c.args[0])
	if err != nil {
		return column.Scalar{}, err
	}
	text, err := jsondoc.Flatten(document, c.args[1], c.args[2])
	return column.TextOf(text), err
}
