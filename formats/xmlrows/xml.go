// Package xmlrows makes JSON objects of the elements of an XML file, a line each.
//
// Attributes and children become members by their names, and texts stay texts; what comes several
// times is an array. An element with nothing but text is that text. Text beside children, and in an
// element with attributes, is the member "text".
//
// Concurrency: calls share nothing. Durability: none.
package xmlrows

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
)

// deepest is how many elements may lie in one another.
const deepest = 100

// Lines returns the elements of this name as lines of JSON. Those in lists are arrays also where
// there is but one. decoded says that in is UTF-8 already, whatever its XML declaration says.
func Lines(in io.Reader, element string, lists []string, decoded bool) (io.Reader, func()) {
	r, w := io.Pipe()
	go func() {
		out := bufio.NewWriterSize(w, 64<<10)
		err := write(out, in, element, lists, decoded)
		w.CloseWithError(errors.Join(err, out.Flush()))
	}()
	return r, func() { r.Close() }
}

func write(out *bufio.Writer, in io.Reader, element string, lists []string, decoded bool) error {
	d := xml.NewDecoder(in)
	d.CharsetReader = func(name string, in io.Reader) (io.Reader, error) {
		if decoded || strings.HasPrefix(strings.ToLower(name), "utf-16") {
			return in, nil // it had a mark, and is decoded
		}
		e, err := htmlindex.Get(name)
		if err != nil {
			return nil, fmt.Errorf("no encoding is called %q", name)
		}
		return e.NewDecoder().Reader(in), nil
	}
	x := &reader{d: d, lists: lists}
	seen := map[string]bool{}
	found, text := false, false
	for {
		t, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return x.fault(err)
		}
		if data, ok := t.(xml.CharData); ok && len(bytes.TrimSpace(data)) > 0 {
			text = true
		}
		start, ok := t.(xml.StartElement)
		if !ok {
			continue
		}
		if start.Name.Local != element {
			seen[start.Name.Local] = true
			continue
		}
		found = true
		v, err := x.value(start, 0)
		if err != nil {
			return x.fault(err)
		}
		if _, ok := v.(*object); !ok { // an element with nothing but text
			v = &object{names: []string{"text"}, values: map[string]any{"text": v}}
		}
		var line bytes.Buffer
		encode(&line, v)
		line.WriteByte('\n')
		if _, err := out.Write(line.Bytes()); err != nil {
			return err
		}
	}
	if !found && len(seen) == 0 && text {
		return errors.New("it is not XML: it has text, but no element")
	}
	if !found && len(seen) > 0 {
		var names []string
		for name := range seen {
			names = append(names, name)
		}
		slices.Sort(names)
		return fmt.Errorf("it has no element %q, only %s", element, strings.Join(names[:min(len(names), 20)], ", "))
	}
	return nil
}

type reader struct {
	d     *xml.Decoder
	lists []string
}

func (x *reader) fault(err error) error {
	line, _ := x.d.InputPos()
	var syntax *xml.SyntaxError
	if errors.As(err, &syntax) {
		return fmt.Errorf("its XML is broken in line %d: %s", syntax.Line, syntax.Msg)
	}
	return fmt.Errorf("its XML cannot be read in line %d: %w", line, err)
}

// An object keeps the order of its members.
type object struct {
	names  []string
	values map[string]any // string, *object or []any
}

func (o *object) add(name string, v any, list bool) {
	old, ok := o.values[name]
	if !ok {
		o.names = append(o.names, name)
		if list {
			v = []any{v}
		}
		o.values[name] = v
		return
	}
	if all, ok := old.([]any); ok {
		o.values[name] = append(all, v)
	} else {
		o.values[name] = []any{old, v}
	}
}

// value reads an element up to its end.
func (x *reader) value(start xml.StartElement, depth int) (any, error) {
	if depth > deepest {
		return nil, fmt.Errorf("more than %d elements lie in one another", deepest)
	}
	o := &object{values: map[string]any{}}
	for _, a := range start.Attr {
		if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
			o.add(a.Name.Local, a.Value, false)
		}
	}
	var text strings.Builder
	for {
		t, err := x.d.Token()
		if err != nil {
			return nil, err
		}
		switch t := t.(type) {
		case xml.StartElement:
			v, err := x.value(t, depth+1)
			if err != nil {
				return nil, err
			}
			o.add(t.Name.Local, v, slices.Contains(x.lists, t.Name.Local))
		case xml.CharData:
			text.Write(t)
		case xml.EndElement:
			if len(o.names) == 0 {
				return text.String(), nil
			}
			if s := strings.TrimSpace(text.String()); s != "" {
				o.add("text", s, false)
			}
			return o, nil
		}
	}
}

func encode(b *bytes.Buffer, v any) {
	switch v := v.(type) {
	case string:
		text, err := json.Marshal(v)
		if err != nil {
			panic(err) // a text is JSON
		}
		b.Write(text)
	case []any:
		b.WriteByte('[')
		for i, e := range v {
			if i > 0 {
				b.WriteByte(',')
			}
			encode(b, e)
		}
		b.WriteByte(']')
	case *object:
		b.WriteByte('{')
		for i, name := range v.names {
			if i > 0 {
				b.WriteByte(',')
			}
			encode(b, name)
			b.WriteByte(':')
			encode(b, v.values[name])
		}
		b.WriteByte('}')
	}
}
