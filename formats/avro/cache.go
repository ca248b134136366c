package avro

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/formats/codec"
)

// Describe returns a text from which a Cache makes the type again, in any process of the job. Unless added is empty,
// the record there has one more field: a string with that name, which Value.AppendWith supplies.
func (t *Type) Describe(added string) []byte {
	a := t.address
	a.Added = added
	text, _ := json.Marshal(a) // it has only strings and numbers
	return text
}

// maxCached is how many types a Cache or a Reader keeps.
const maxCached = 256

// A Cache parses the results of Type.Describe. Its zero value is ready.
type Cache struct {
	Dialect Dialect // unless it is Standard, it replaces that of the types

	known    map[string]*Type
	lastText []byte
	last     *Type
}

// Type returns a described type. The text must not change afterwards.
func (c *Cache) Type(text []byte) (*Type, error) {
	if c.last != nil && bytes.Equal(text, c.lastText) { // which is immediate for the same memory
		c.lastText = text
		return c.last, nil
	}
	t := c.known[string(text)]
	if t == nil {
		var err error
		if t, err = c.parse(text); err != nil {
			return nil, fmt.Errorf("the Avro schema of the record: %w", err)
		}
		if c.known == nil || len(c.known) >= maxCached {
			c.known = map[string]*Type{}
		}
		c.known[string(text)] = t
	}
	c.lastText, c.last = text, t
	return t, nil
}

func (c *Cache) parse(text []byte) (*Type, error) {
	var a address
	if json.Unmarshal(text, &a) != nil || a.Schema == nil {
		return nil, errors.New("its description is damaged")
	}
	all, err := parseTypes(a.Schema, cmp.Or(c.Dialect, a.Dialect))
	switch {
	case err != nil:
		return nil, err
	case a.Node < 0 || a.Node >= len(all):
		return nil, fmt.Errorf("it has no type %d", a.Node)
	case a.Added == "":
		return all[a.Node], nil
	}
	t := *all[a.Node]
	t.children = append(slices.Clip(t.children), &Type{kind: kindString, parsed: &codec.AvroType{Kind: "string"}})
	t.names, t.keys = append(slices.Clip(t.names), a.Added), append(slices.Clip(t.keys), keyOf(a.Added))
	return &t, nil
}
