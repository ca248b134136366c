package infer

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// maxSchemas is how many parsed schemas a cache keeps.
const maxSchemas = 256

// A schemaCache parses the texts of record.Envelope.Types. Its zero value is ready.
type schemaCache struct {
	byText   map[string]*node
	lastText []byte
	last     *node
}

// get returns nil for an empty text.
func (c *schemaCache) get(text []byte) (*node, error) {
	if bytes.Equal(text, c.lastText) {
		return c.last, nil
	}
	n := c.byText[string(text)]
	if n == nil && len(text) > 0 {
		var s column.Schema
		if err := json.Unmarshal(text, &s); err != nil {
			return nil, fmt.Errorf("the types of the record's schema: %w", err)
		}
		if c.byText == nil || len(c.byText) >= maxSchemas {
			c.byText = map[string]*node{}
		}
		n = nodeOf(s.Struct())
		c.byText[string(text)] = n
	}
	c.lastText, c.last = text, n
	return n, nil
}
