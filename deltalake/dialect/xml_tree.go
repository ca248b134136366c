package dialect

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/antchfx/xpath"
)

// An xmlNode is a document, an element, an attribute, a text or a comment. Names keep their prefixes.
type xmlNode struct {
	kind xpath.NodeType
	name xml.Name
	text string // of an element: the XML within it

	parent               *xmlNode
	children, attributes []*xmlNode
	position, order      int // among its siblings, and in the document
}

const maxXMLDepth = 1000

// parseXML reads a document. It expands no entities but those of XML itself.
func parseXML(data []byte) (*xmlNode, error) {
	source := string(data)
	d := xml.NewDecoder(strings.NewReader(source))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // A string is UTF-8 already.
	at, order := new(xmlNode), 0
	add := func(to *[]*xmlNode, n xmlNode) *xmlNode {
		order++
		n.parent, n.position, n.order = at, len(*to), order
		*to = append(*to, &n)
		return &n
	}
	var starts []int64 // of the contents of the open elements
	for valid := true; valid; {
		before := d.InputOffset()
		token, err := d.RawToken()
		if errors.Is(err, io.EOF) && len(starts) == 0 && at.hasElements() {
			return at, nil
		}
		valid = err == nil
		switch token := token.(type) {
		case xml.StartElement:
			valid = len(starts) < maxXMLDepth && (len(starts) > 0 || !at.hasElements())
			at, starts = add(&at.children, xmlNode{kind: xpath.ElementNode, name: token.Name}), append(starts, d.InputOffset())
			for _, a := range token.Attr {
				if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
					add(&at.attributes, xmlNode{kind: xpath.AttributeNode, name: a.Name, text: a.Value})
				}
			}
		case xml.EndElement:
			valid = token.Name == at.name
			if last := len(starts) - 1; valid {
				at.text = source[starts[last]:before]
				at, starts = at.parent, starts[:last]
			}
		case xml.CharData:
			switch last := len(at.children) - 1; {
			case len(starts) == 0:
				valid = len(bytes.TrimSpace(token)) == 0
			case last >= 0 && at.children[last].kind == xpath.TextNode:
				at.children[last].text += string(token)
			default:
				add(&at.children, xmlNode{kind: xpath.TextNode, text: string(token)})
			}
		case xml.Comment:
			add(&at.children, xmlNode{kind: xpath.CommentNode, text: string(token)})
		}
	}
	return nil, fmt.Errorf("%.80q is not well-formed XML at byte %d", source, d.InputOffset())
}

func (n *xmlNode) isElement() bool   { return n.kind == xpath.ElementNode }
func (n *xmlNode) hasElements() bool { return slices.ContainsFunc(n.children, (*xmlNode).isElement) }
func (n *xmlNode) rootElement() *xmlNode {
	return n.children[slices.IndexFunc(n.children, (*xmlNode).isElement)]
}
func (n *xmlNode) fullName() string { return strings.TrimPrefix(n.name.Space+":"+n.name.Local, ":") }

// Value returns all the text within a node.
func (n *xmlNode) Value() string {
	if n.parent != nil && !n.isElement() {
		return n.text
	}
	var b strings.Builder
	for _, child := range n.children {
		if child.kind != xpath.CommentNode {
			b.WriteString(child.Value())
		}
	}
	return b.String()
}

// An xmlCursor is an xpath.NodeNavigator. As in Spark, paths do not see prefixes.
type xmlCursor struct{ *xmlNode }

func (c *xmlCursor) NodeType() xpath.NodeType  { return c.kind }
func (c *xmlCursor) LocalName() string         { return c.name.Local }
func (c *xmlCursor) Prefix() string            { return "" }
func (c *xmlCursor) Copy() xpath.NodeNavigator { return &xmlCursor{c.xmlNode} }
func (c *xmlCursor) MoveToChild() bool         { return c.move(c.children, 0) }
func (c *xmlCursor) MoveToParent() bool        { return c.parent != nil && c.move([]*xmlNode{c.parent}, 0) }
func (c *xmlCursor) MoveToFirst() bool         { return c.position > 0 && c.moveToSibling(0) }
func (c *xmlCursor) MoveToNext() bool          { return c.moveToSibling(c.position + 1) }
func (c *xmlCursor) MoveToPrevious() bool      { return c.moveToSibling(c.position - 1) }

func (c *xmlCursor) MoveToRoot() {
	for c.parent != nil {
		c.xmlNode = c.parent
	}
}

func (c *xmlCursor) MoveToNextAttribute() bool {
	if c.kind == xpath.AttributeNode {
		return c.move(c.parent.attributes, c.position+1)
	}
	return c.move(c.attributes, 0)
}

func (c *xmlCursor) MoveTo(other xpath.NodeNavigator) bool {
	c.xmlNode = other.(*xmlCursor).xmlNode
	return true
}

func (c *xmlCursor) moveToSibling(position int) bool {
	return c.parent != nil && c.kind != xpath.AttributeNode && c.move(c.parent.children, position)
}

func (c *xmlCursor) move(among []*xmlNode, position int) bool {
	ok := position >= 0 && position < len(among)
	if ok {
		c.xmlNode = among[position]
	}
	return ok
}
