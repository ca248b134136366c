package record

import (
	"encoding/json"
	"regexp"

	"github.com/weirstream/weir/deltalake/column"
)

// intervalMember matches the type of a field, an element, a key or a value that is an interval.
var intervalMember = regexp.MustCompile(`("(?:type|elementType|keyType|valueType)":)"interval [a-z ]+"`)

// readSchema reads the schema of rows. Unlike that of a Delta table, it may have intervals.
func readSchema(text []byte, to *column.Schema) error {
	if json.Unmarshal(text, to) == nil {
		return nil
	}
	if err := json.Unmarshal(intervalMember.ReplaceAll(text, []byte(`$1"long"`)), to); err != nil {
		return err
	}
	var written any
	err := json.Unmarshal(text, &written)
	restoreIntervals(to.Struct(), written)
	return err
}

// restoreIntervals gives a type the intervals that its JSON value has.
func restoreIntervals(t *column.Type, written any) {
	if t == nil {
		return
	}
	switch written := written.(type) {
	case string:
		for first := column.Years; first <= column.Seconds && t.Kind == column.KindLong; first++ {
			for last := first; last <= column.Seconds; last++ {
				if interval := column.IntervalOf(first, last); interval != nil && interval.String() == written {
					*t = *interval
				}
			}
		}
	case map[string]any:
		restoreIntervals(t.Key, written["keyType"])
		restoreIntervals(t.Elem, written["valueType"])
		restoreIntervals(t.Elem, written["elementType"])
		fields, _ := written["fields"].([]any)
		for i := range min(len(fields), len(t.Fields)) {
			field, _ := fields[i].(map[string]any)
			restoreIntervals(t.Fields[i].Type, field["type"])
		}
	}
}
