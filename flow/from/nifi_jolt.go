package from

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
)

var column = regexp.MustCompile(`^\w+$`)

// jolt makes a select of what JoltTransformJSON shifts: names, and members of arrays by their number.
func (n *nifi) jolt(p *processor, w *way) {
	name := p.has("jolt-spec", "Jolt Specification")
	chain := p.text("jolt-transform-chain", "jolt-transform", "Jolt Transform")
	spec := new(yaml.Node)
	if err := yaml.Unmarshal([]byte(p.text("", name)), spec); err != nil || len(spec.Content) == 0 || yamlfile.CheckAliases(spec, yamlfile.MaxAliasValues) != nil {
		p.fault(name, "it is no JSON")
		return
	}
	spec = spec.Content[0]
	steps := []*yaml.Node{spec}
	if spec.Kind == yaml.SequenceNode {
		steps = spec.Content
	}
	w.needObject(p)
	w.toRows(p, false)
	if strings.HasSuffix(chain, "-chain") && len(steps) == 1 && textOf(steps[0], "operation") == "remove" {
		n.remove(p, name, member(steps[0], "spec"), w)
		return
	}
	var all []string
	for i, s := range steps {
		if operation := textOf(s, "operation"); strings.HasSuffix(chain, "-chain") && (operation != "shift" || i > 0) || !strings.HasSuffix(chain, "-chain") && !strings.HasSuffix(chain, "-shift") {
			p.fault(name, "only one shift or remove can be kept, and here is %s%s: write a step select", operation, strings.TrimPrefix(chain, "jolt-transform-chain"))
			return
		}
		if inner := member(s, "spec"); inner != nil {
			s = inner
		}
		all = n.shift(p, name, "", s, all)
	}
	w.reshape(p, "select: {"+strings.Join(all, ", ")+"}")
}

// shift adds the columns that a part of the specification makes of the field at.
func (n *nifi) shift(p *processor, name, at string, spec *yaml.Node, all []string) []string {
	for key, value := range yamlfile.Pairs(spec) {
		from := at + "." + key.Value
		if digits.MatchString(key.Value) {
			from = at + "[" + key.Value + "]"
		}
		switch {
		case !column.MatchString(key.Value):
			p.fault(name, "%s stands for several names: a step select wants each", key.Value)
		case value.Kind == yaml.MappingNode:
			all = n.shift(p, name, from, value, all)
		case value.Kind != yaml.ScalarNode || !column.MatchString(value.Value):
			p.fault(name, "%s goes to %s: columns have one name each, without others within", key.Value, value.Value)
		default:
			all = append(all, value.Value+": "+quoted(strings.TrimPrefix(from, ".")))
		}
	}
	return all
}

// remove translates the operation that removes fields.
func (n *nifi) remove(p *processor, name string, spec *yaml.Node, w *way) {
	var fields []string
	for key, value := range yamlfile.Pairs(spec) {
		if !column.MatchString(key.Value) || value.Kind != yaml.ScalarNode {
			p.fault(name, "%s: only top-level fields with plain names can be removed", key.Value)
		}
		fields = append(fields, quoted(key.Value))
	}
	w.reshape(p, "drop: ["+strings.Join(fields, ", ")+"]")
}
