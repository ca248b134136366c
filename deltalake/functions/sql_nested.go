package functions

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sqlNested() {
	s.declared("make_array", 0, maxParts, always(asIs(func(c *expr.Call) error {
		for k := range c.Len() {
			c.AppendArgument(k, c.Building().Children[0])
		}
		return c.SetBuilt()
	})))
	s.declared("named_struct", 2, maxParts, always(asIs(func(c *expr.Call) error {
		for k, field := range c.Building().Children {
			c.AppendArgument(2*k+1, field)
		}
		return c.SetBuilt()
	})))
	s.declared("make_map", 0, maxParts, always(asIs(func(c *expr.Call) error { return makeMap(c, false) })))
	s.declared("flink_make_map", 0, maxParts, always(asIs(func(c *expr.Call) error { return makeMap(c, true) })))
	s.declared("flink_array_remove", 2, 2, always(asIs(flinkArrayRemove)))
	for _, name := range strings.Fields("make_array named_struct make_map flink_make_map flink_array_remove") {
		s[name].Nulls = true
	}
	s.declared("sort_key", 1, 1, always(asIs(func(c *expr.Call) error {
		v, row := c.Nested(0)
		c.Out = v.AppendSortKey(c.Out, row, column.Order{})
		return c.SetText(nil)
	})))
	// order_key(struct(x), descending, nulls last) is the sort key of x, which may be null.
	s.kernel("order_key", "xii", binary, func(c *expr.Call) error {
		v, row := c.Nested(0)
		c.Out = v.Children[0].AppendSortKey(c.Out, row, column.Order{Descending: c.Int(1) != 0, NullsLast: c.Int(2) != 0})
		return c.SetText(nil)
	})
	s["order_key"].Nested = true

	texts := column.ListOf(text)
	s.kernel("flink_split", "ss", texts, func(c *expr.Call) error {
		if len(c.Text(0)) > 0 {
			for part := range bytes.SplitSeq(c.Text(0), c.Text(1)) {
				c.Building().Children[0].AppendBytes(part)
			}
		}
		return c.SetBuilt()
	})
	s.kernel("str_to_map", "sss", column.MapOf(text, text), func(c *expr.Call) error { return textToMap(c, false) })
	s.kernel("flink_str_to_map", "sss", column.MapOf(text, text), func(c *expr.Call) error { return textToMap(c, true) })
}

func makeMap(c *expr.Call, lastWins bool) error {
	out := c.Building()
	for k := 0; k < c.Len(); k += 2 {
		if c.Null(k) {
			return errors.New("the key of a map is null")
		}
		repeated := false
		for later := k + 2; later < c.Len() && !repeated; later += 2 {
			repeated = !c.Null(later) && c.Compare(k, later) == 0
		}
		switch {
		case !repeated:
			c.AppendArgument(k, out.Children[0])
			c.AppendArgument(k+1, out.Children[1])
		case !lastWins:
			return fmt.Errorf("key %d of a map is given twice", k/2+1)
		}
	}
	return c.SetBuilt()
}

// flinkArrayRemove removes the elements that equal a value of their type, or the nulls.
func flinkArrayRemove(c *expr.Call) error {
	if c.Null(0) {
		return c.SetNull()
	}
	v, row := c.Nested(0)
	elements, unwanted := v.Children[0], column.NewVector(v.Type.Elem)
	c.AppendArgument(1, unwanted)
	key := unwanted.AppendSortKey(nil, 0, column.Order{})
	var buf []byte
	for i := int(v.Offsets[row]); i < int(v.Offsets[row+1]); i++ {
		buf = elements.AppendSortKey(buf[:0], i, column.Order{})
		if !bytes.Equal(buf, key) {
			c.Building().Children[0].AppendFrom(elements, i)
		}
	}
	return c.SetBuilt()
}

// textToMap splits a text into entries, and each into a key and a value, at two regular expressions. Flink drops empty
// entries at the end and keeps the last value of a key.
func textToMap(c *expr.Call, flink bool) error {
	between, err := expr.Prepare(c, 1, pattern)
	if err != nil {
		return err
	}
	within, err := pattern(string(c.Text(2)))
	if err != nil {
		return err
	}
	entries := between.Split(string(c.Text(0)), -1)
	for flink && len(entries) > 0 && entries[len(entries)-1] == "" {
		entries = entries[:len(entries)-1]
	}
	var keys []string
	values := map[string][]string{}
	for _, entry := range entries {
		parts := []string{""}
		if entry != "" {
			parts = within.Split(entry, 2)
		}
		switch _, repeated := values[parts[0]]; {
		case !repeated:
			keys = append(keys, parts[0])
		case !flink:
			return fmt.Errorf("the key %q is given twice", parts[0])
		}
		values[parts[0]] = parts[1:]
	}
	out := c.Building()
	for _, key := range keys {
		out.Children[0].AppendString(key)
		if value := values[key]; len(value) > 0 {
			out.Children[1].AppendString(value[0])
		} else {
			out.Children[1].AppendNull()
		}
	}
	return c.SetBuilt()
}
