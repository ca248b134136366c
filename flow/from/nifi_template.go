package from

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// An XML template has the components of a flow definition under slightly different names. This file converts one to
// the tree of a definition, with the positions that its elements have in the XML.

const maxTemplateDepth = 200

// An element is one of an XML template.
type element struct {
	name     string
	text     []byte
	at       spot
	children []*element
}

// readTemplate returns the definition that a template stands for.
func readTemplate(text []byte) (*yaml.Node, error) {
	root, err := parseXML(text)
	if err != nil {
		return nil, err
	}
	snippet := root.child("template").child("snippet")
	if snippet.name == "" {
		return nil, errors.New("it has no element template with a snippet; in place of a server's flow.xml.gz, use its flow.json.gz")
	}
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{snippet.scalar("flowContents"), snippet.component()}}, nil
}

func parseXML(text []byte) (*element, error) {
	d, open := xml.NewDecoder(bytes.NewReader(text)), []*element{{}}
	for count := 0; ; {
		line, column := d.InputPos()
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return open[0], nil
		}
		if err != nil {
			return nil, err
		}
		parent := open[len(open)-1]
		switch t := token.(type) {
		case xml.StartElement:
			count++
			if count > maxUnpackedMarks || len(open) > maxTemplateDepth {
				return nil, fmt.Errorf("it has more than %d elements or %d levels, which is the limit", maxUnpackedMarks, maxTemplateDepth)
			}
			e := &element{name: t.Name.Local, at: spot{line, column}}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			parent.text = append(parent.text, t...)
		}
	}
}

// child returns an empty element if there is none of that name.
func (e *element) child(name string) *element {
	for _, c := range e.children {
		if c.name == name {
			return c
		}
	}
	return new(element)
}

func (e *element) scalar(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: value, Line: e.at.line, Column: e.at.column}
}

var (
	componentLists = strings.Fields("processors processGroups remoteProcessGroups controllerServices connections funnels inputPorts outputPorts")
	textLists      = strings.Fields("selectedRelationships autoTerminatedRelationships prioritizers")
)

// component converts a group, a processor, a service, a port or a connection.
func (e *element) component() *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode, Line: e.at.line, Column: e.at.column}
	set := func(name string, value *yaml.Node) { out.Content = append(out.Content, e.scalar(name), value) }
	lists := map[string]*yaml.Node{}
	add := func(name string, value *yaml.Node) {
		if lists[name] == nil {
			lists[name] = &yaml.Node{Kind: yaml.SequenceNode}
			set(name, lists[name])
		}
		lists[name].Content = append(lists[name].Content, value)
	}
	set("identifier", e.scalar(string(e.child("id").text)))
	set("bundle", e.pair("version", "1")) // NiFi 2 has no templates
	set("propertyDescriptors", e.child("config").child("properties").withheld())
	set("scheduledState", e.scalar(string(e.child("state").text)))
	for _, c := range slices.Concat(e.children, e.child("config").children, e.child("contents").children) {
		switch {
		case slices.Contains(componentLists, c.name):
			add(c.name, c.component())
		case slices.Contains(textLists, c.name):
			add(c.name, c.scalar(string(c.text)))
		case c.name == "source", c.name == "destination":
			set(c.name, c.component())
		case c.name == "properties", c.name == "variables":
			set(c.name, c.entries())
		case c.name == "relationships" && string(c.child("autoTerminate").text) == "true":
			add("autoTerminatedRelationships", c.scalar(string(c.child("name").text)))
		case c.children == nil:
			set(c.name, c.scalar(string(c.text)))
		}
	}
	return out
}

// entries converts a map. An entry without a value is not set.
func (e *element) entries() *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, entry := range e.children {
		if value := entry.child("value"); value.name != "" {
			out.Content = append(out.Content, entry.scalar(string(entry.child("key").text)), value.scalar(string(value.text)))
		}
	}
	return out
}

func (e *element) pair(key, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{e.scalar(key), e.scalar(value)}}
}

// withheld describes the properties without a value as sensitive. A dynamic property lacks one for no other reason.
func (e *element) withheld() *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, entry := range e.children {
		if entry.child("value").name == "" {
			out.Content = append(out.Content, entry.scalar(string(entry.child("key").text)), entry.pair("sensitive", "true"))
		}
	}
	return out
}
