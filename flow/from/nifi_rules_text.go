package from

// textComponents holds the rules of the components for attributes, text and JSON.
var textComponents = map[string]propertyRules{
	"RouteOnAttribute": {},
	"RouteOnContent":   {defaults{"Content Buffer Size": "1 MB"}, defaults{"Character Set": "UTF-8"}},
	"ExtractText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB", "Enable Unix Lines Mode": "*", "Enable Unicode-aware Case Folding": "*"},
		fixed: defaults{
			"Character Set": "UTF-8", "Enable Canonical Equivalence": "false", "Permit Whitespace and Comments in Pattern": "false",
			"Enable Literal Parsing of the Pattern": "false", "Enable Unicode Predefined Character Classes": "false",
			"extract-text-enable-repeating-capture-group": "false", "Enable repeating capture group": "false", "Enable Repeating Capture Group": "false",
			"extract-text-enable-named-groups": "false", "Enable named group support": "false", "Enable Named Group Support": "false",
		},
	},
	"AttributesToJSON": {defaults{"Include Core Attributes": "*", "Pretty Print": "false"}, defaults{"JSON Handling Strategy": "ESCAPED"}},
	"EvaluateJsonPath": {
		irrelevant: defaults{"Return Type": "auto-detect|json", "Max String Length": "20 MB"},
		fixed:      defaults{"Null Value Representation": "empty string"},
	},
	"UpdateAttribute": {
		irrelevant: defaults{"Stateful Variables Initial Value": "*", "Cache Value Lookup Cache Size": "*", "canonical-value-lookup-cache-size": "*"},
		fixed:      defaults{"Store State": "Do not store state"},
	},
	"SplitJson": {irrelevant: defaults{"Null Value Representation": "empty string", "Max String Length": "20 MB"}},
	"ReplaceText": {
		irrelevant: defaults{"Maximum Buffer Size": "1 MB", "Text to Prepend": "*", "Text to Append": "*"},
		fixed:      defaults{"Character Set": "UTF-8", "Line-by-Line Evaluation Mode": "All"},
	},
	"JoltTransformJSON": {
		irrelevant: defaults{"jolt-custom-class": "", "jolt-custom-modules": "", "Max String Length": "20 MB", "Pretty Print": "false", "Transform Cache Size": "*", "Retain Unicode Escape Sequences": "*"},
		fixed:      defaults{"JSON Source": "FLOW_FILE"},
	},
}
