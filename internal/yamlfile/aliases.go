package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Limits of what the aliases of one document may stand for, all together.
const (
	MaxAliasValues = 1_000_000 // keys, scalars, lists and mappings
	maxAliasBytes  = 64 << 20  // of keys and scalars
)

// An AliasError names the alias at which a document became too large to expand.
type AliasError struct {
	Alias *yaml.Node
	text  string
}

func (e *AliasError) Error() string { return e.text }

// CheckAliases refuses a document in which an alias is inside its own anchor, or whose aliases stand for more than
// maxValues values or for too much text. Every reader calls it before it follows an alias. It takes time in
// proportion to the document as it is written.
func CheckAliases(doc *yaml.Node, maxValues int) *AliasError {
	e := expansion{maxValues: maxValues, anchors: map[*yaml.Node]extent{}}
	_, err := e.measure(doc)
	return err
}

// An extent is the size of a node with its aliases expanded.
type extent struct{ values, bytes int }

func (x *extent) add(y extent) { x.values, x.bytes = x.values+y.values, x.bytes+y.bytes }

type expansion struct {
	maxValues int
	anchors   map[*yaml.Node]extent // those that have ended
	aliased   extent                // by the aliases so far
}

func (e *expansion) measure(n *yaml.Node) (extent, *AliasError) {
	if n.Kind == yaml.AliasNode {
		return e.follow(n)
	}
	size := extent{1, len(n.Value)}
	for _, child := range n.Content {
		inner, err := e.measure(child)
		if err != nil {
			return size, err
		}
		size.add(inner)
	}
	if n.Anchor != "" {
		e.anchors[n] = size
	}
	return size, nil
}

func (e *expansion) follow(alias *yaml.Node) (extent, *AliasError) {
	size, ended := e.anchors[alias.Alias]
	e.aliased.add(size)
	switch {
	case !ended:
		return size, &AliasError{alias, "an alias stands within its own anchor, or its anchor is in another document: write the values out"}
	case e.aliased.values > e.maxValues:
		return size, &AliasError{alias, fmt.Sprintf("the aliases up to here stand for more than %d values, which is the limit: use fewer aliases inside anchors", e.maxValues)}
	case e.aliased.bytes > maxAliasBytes:
		return size, &AliasError{alias, fmt.Sprintf("the aliases up to here stand for more than %d MiB of text, which is the limit: use fewer aliases of long values", maxAliasBytes>>20)}
	}
	return size, nil
}
