package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/antchfx/xpath"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/regex"
)

func (o recordOptions) valueTag() string        { return o.or("valuetag", "_VALUE") }
func (o recordOptions) attributePrefix() string { return o.or("attributeprefix", "_") }

func fromXML(out *column.Vector, c cell, o recordOptions) error {
	element := new(xmlNode)
	document, err := parseXML(c.v.Bytes(c.i))
	if err == nil {
		element = document.rootElement()
	}
	complete := xmlReader{o}.readStruct(out, element)
	out.AppendElements()
	return o.finish(out, err != nil || !complete, c.text())
}

type xmlReader struct{ recordOptions }

func (r xmlReader) text(n *xmlNode) string {
	if r.is("ignoresurroundingspaces", "false") {
		return n.Value()
	}
	return strings.TrimFunc(n.Value(), isBlank)
}

// members yields the attributes, elements and texts within an element, by the names of their fields.
func (r xmlReader) members(n *xmlNode) iter.Seq2[string, *xmlNode] {
	return func(yield func(string, *xmlNode) bool) {
		for _, part := range slices.Concat(n.attributes, n.children) {
			name := part.fullName()
			switch {
			case part.kind == xpath.AttributeNode && !r.is("excludeattribute", "true"):
				name = r.attributePrefix() + name
			case part.kind == xpath.TextNode && strings.TrimSpace(part.text) != "":
				name = r.valueTag()
			case !part.isElement():
				continue
			}
			if !yield(name, part) {
				return
			}
		}
	}
}

// readStruct appends the fields of a struct. It stops at a value of another type, and the later fields are null.
func (r xmlReader) readStruct(out *column.Vector, n *xmlNode) (complete bool) {
	found := make([][]cell, len(out.Children))
	complete = true
	for name, part := range r.members(n) {
		k := column.FieldIndex(out.Type.Fields, name)
		if k < 0 {
			continue
		}
		t := out.Type.Fields[k].Type
		if t.Kind == column.KindList {
			t = t.Elem
		}
		v := column.NewVector(t)
		complete = r.read(v, part)
		if !complete {
			break
		}
		found[k] = append(found[k], cell{v: v})
	}
	for k, child := range out.Children {
		switch {
		case found[k] == nil:
			child.AppendNull()
		case child.Type.Kind == column.KindList:
			appendCells(child.Children[0], found[k]...)
			child.AppendElements()
		default:
			appendCells(child, found[k][len(found[k])-1])
		}
	}
	return complete
}

func (r xmlReader) read(out *column.Vector, n *xmlNode) (ok bool) {
	switch t := out.Type; {
	case t.Kind == column.KindStruct:
		return r.readStruct(out, n) && putBuilt(out) == nil
	case t.Kind == column.KindMap:
		return r.readMap(out, n)
	case n.hasElements():
		return isText(t) && out.AppendScalar(column.TextOf(strings.TrimSpace(n.text)))
	}
	text := r.text(n)
	switch null, named := r.recordOptions["nullvalue"]; {
	case named && text == null, text == "" && !isText(out.Type):
		return out.AppendScalar(column.Scalar{})
	case isBoolean(out.Type) && (text == "0" || text == "1"):
		return out.AppendScalar(column.BoolOf(text == "1"))
	case isNumber(out.Type):
		text = strings.ReplaceAll(text, ",", "")
	}
	x, ok := r.parse(text, out.Type)
	return ok && out.AppendScalar(x)
}

// readMap keeps the last value of a key.
func (r xmlReader) readMap(out *column.Vector, n *xmlNode) bool {
	last := maps.Collect(r.members(n))
	if len(last) == 0 {
		return out.AppendScalar(column.Scalar{})
	}
	for name := range r.members(n) {
		if last[name] == nil {
			continue
		}
		out.Children[0].AppendString(name)
		if !r.read(out.Children[1], last[name]) {
			return false
		}
		delete(last, name)
	}
	return putBuilt(out) == nil
}

func toXML(out *column.Vector, c cell, o recordOptions) error {
	if o.attributePrefix() == "" || o.attributePrefix() == o.valueTag() {
		return errors.New("attributePrefix must not be empty, and must differ from valueTag")
	}
	w := xmlWriter{recordOptions: o}
	out.AppendString(w.element(member{o.or("rowtag", "ROW"), c}, "\n"))
	return w.err
}

type xmlWriter struct {
	recordOptions
	err error // the first one
}

var (
	xmlName             = regex.Lazy(`^[\pL_:][\pL\pN\pM_:.-]*$`)
	xmlTextEscapes      = strings.NewReplacer("&", "&amp;", "<", "&lt;", "]>", "]&gt;", "\r", "&#xd;")
	xmlAttributeEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", "\r", "&#xd;", "\n", "&#xa;",
		"\t", "&#x9;")
)

// element returns an element whose further lines start with a margin.
func (w *xmlWriter) element(m member, margin string) string {
	start, end := "<"+w.name(m.name), "</"+m.name+">"
	if m.null() || m.v.Type.Primitive() {
		return start + ">" + xmlTextEscapes.Replace(w.value(m.cell)) + end
	}
	var content []string
	closing, inner := "", margin+"    "
	for _, part := range w.members(m.cell) {
		switch attribute, isAttribute := strings.CutPrefix(part.name, w.attributePrefix()); {
		case part.name == w.valueTag():
			content = append(content, xmlTextEscapes.Replace(w.value(part.cell)))
		case isAttribute:
			start += " " + w.name(attribute) + `="` + xmlAttributeEscapes.Replace(w.value(part.cell)) + `"`
		default:
			content, closing = append(content, inner, w.element(part, inner)), margin
		}
	}
	if content == nil {
		return start + "/>"
	}
	return start + ">" + strings.Join(content, "") + closing + end
}

// members returns what is written within a value. An array repeats its name for each element.
func (w *xmlWriter) members(c cell) (all []member) {
	members := c.members()
	if c.v.Type.Kind == column.KindList {
		members = []member{{w.or("arrayelementname", "item"), c}}
	}
	for _, m := range members {
		if m.null() || m.v.Type.Kind != column.KindList || strings.HasPrefix(m.name, w.attributePrefix()) {
			all = append(all, m)
			continue
		}
		for _, element := range m.elements() {
			all = append(all, member{m.name, element})
		}
	}
	if _, named := w.recordOptions["nullvalue"]; named {
		return all
	}
	return slices.DeleteFunc(all, member.null)
}

func (w *xmlWriter) name(name string) string {
	if !xmlName().MatchString(name) {
		w.err = cmp.Or(w.err, fmt.Errorf("%q is not a name in XML: rename the field", name))
	}
	return name
}

func (w *xmlWriter) value(c cell) string {
	if c.null() {
		return w.recordOptions["nullvalue"]
	}
	text, err := w.format(c)
	isControl := func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' }
	if !c.v.Type.Primitive() || strings.ContainsFunc(text, isControl) {
		err = fmt.Errorf("%.80q cannot be a text or an attribute in XML", text)
	}
	w.err = cmp.Or(w.err, err)
	return text
}
