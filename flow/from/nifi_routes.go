package from

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// route translates RouteOnAttribute.
func (n *nifi) route(p *processor, w *way) map[string]string {
	return p.routes(func(name string) string { return n.condition(p, name, p.text("", name), w) })
}

// routes returns the conditions of the relationships of a processor with a routing strategy.
func (p *processor) routes(condition func(property string) string) map[string]string {
	strategy := p.text("Route to Property name", "Routing Strategy")
	conditions := map[string]string{}
	var all []string
	for _, name := range p.own() {
		conditions[name] = condition(name)
		all = append(all, "("+conditions[name]+")")
	}
	switch {
	case strings.HasSuffix(strings.ToLower(strategy), "property name"):
	case strings.Contains(strategy, " all "):
		conditions = map[string]string{"matched": strings.Join(all, " and ")}
	case strings.Contains(strategy, " any "):
		conditions = map[string]string{"matched": strings.Join(all, " or ")}
	default:
		p.fault("Routing Strategy", "%s is not supported", strategy)
	}
	return withUnmatched(conditions)
}

// withUnmatched adds the condition of the rows that meet no other.
func withUnmatched(conditions map[string]string) map[string]string {
	var none []string
	for _, name := range slices.Sorted(maps.Keys(conditions)) {
		none = append(none, "not coalesce("+conditions[name]+", false)")
	}
	conditions["unmatched"] = cmp.Or(strings.Join(none, " and "), "true")
	return conditions
}

// textTest returns the condition that an expression over the attributes text and value is true.
func textTest(expression, text, value string) string {
	return fmt.Sprintf("nifi_el(%s, 'text', %s, 'value', %s) = 'true'", sqlText(expression), text, value)
}

// routeContent translates RouteOnContent.
func (n *nifi) routeContent(p *processor, w *way) map[string]string {
	w.needSingle(p)
	test := "text:matches(${value})"
	if p.text("", "Match Requirement") == "content must contain match" {
		test = "text:find(${value})"
	}
	conditions := map[string]string{}
	for _, name := range p.own() {
		p.javaGroups(name, p.text("", name))
		conditions[name] = textTest(test, w.needText(p), sqlText(p.text("", name)))
	}
	return withUnmatched(conditions)
}

// lineTests has the function of the Expression Language for each matching strategy of RouteText.
var lineTests = map[string]string{
	"Starts With": "startsWith", "Ends With": "endsWith", "Contains": "contains", "Equals": "equals",
	"Matches Regular Expression": "matches", "Contains Regular Expression": "find",
}

// routeText translates RouteText.
func (n *nifi) routeText(p *processor, w *way) map[string]string {
	strategy, ignoresCase := p.need("Matching Strategy"), p.enabled("Ignore Case")
	if lineTests[strategy] == "" {
		p.fault("Matching Strategy", "%s cannot be translated: use ExtractText and RouteOnAttribute", strategy)
	}
	if w.bodies {
		p.fault("", "the content may have several lines, and a flow routes it as a whole: put SplitText before this processor")
	}
	subject, operand, flags := "text", "${value}", ""
	if p.text("true", "Ignore Leading/Trailing Whitespace") == "true" {
		subject += ":trim()"
	}
	searches := strings.HasSuffix(strategy, "Regular Expression")
	if ignoresCase && searches {
		flags = "(?i)"
	} else if ignoresCase {
		subject, operand = subject+":toLower()", "${value:toLower()}"
	}
	return p.routes(func(name string) string {
		if searches {
			p.javaGroups(name, p.text("", name))
		}
		value, err := w.evaluateOnce(p, "value", n.textValue(p, name, flags+p.text("", name), w))
		if err != nil {
			p.fault(name, "%v", err)
		}
		return textTest(subject+":"+lineTests[strategy]+"("+operand+")", w.needText(p), value)
	})
}
