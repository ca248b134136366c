package from

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/flow/nifi/jolt"
)

// jolt translates JoltTransformJSON.
func (n *nifi) jolt(p *processor, w *way) {
	name := p.has("jolt-spec", "Jolt Specification")
	text := p.text("", name)
	if operation := strings.TrimPrefix(p.text("chain", "jolt-transform", "Jolt Transform"), "jolt-transform-"); operation != "chain" {
		text = `[{"operation": ` + quoted(operation) + `, "spec": ` + cmp.Or(text, "{}") + "\n}]"
	}
	parts := n.template(p, name, text, w)
	var sample strings.Builder // with a value for each expression that is valid both within and outside of quotes
	for _, part := range parts {
		fixed, ok := fixedText(part.value)
		if !ok {
			fixed = "null"
		}
		sample.WriteString(fixed)
	}
	if _, err := jolt.Compile(sample.String()); err != nil && (parts != nil || text == "") {
		p.fault(name, "%v", err)
	}
	spec := concatText(valuesOf(parts)...)
	if fixed, ok := fixedText(spec); ok {
		spec = sqlText(jolt.Compact(fixed))
	}
	w.setJSON(p, sqlCall("nifi_jolt", w.jsonText(p), spec))
	w.attributes["mime.type"] = jsonType
}
