package driver

import (
	"fmt"
	"regexp"
	"strings"

	java "github.com/weirstream/weir/internal/properties"
	"github.com/weirstream/weir/internal/secret"
)

// pastedFile is the setting of a connection that holds the text of a whole file of client properties.
const pastedFile = "client.properties"

var (
	dottedName   = regexp.MustCompile(`^[a-z]+(\.[a-z]+)+$`)
	listenerName = regexp.MustCompile(`\w+://`)
	// plainSerializer matches the classes that leave keys and values as the format of a source or sink has them.
	plainSerializer = regexp.MustCompile(`^(key|value)\.(de)?serializer=org\.apache\.kafka\.[\w.]+\.(String|ByteArray)\w+$`)
)

// ParseProperties reads client properties in the format of java.util.Properties, checks them, and resolves aliases.
// Its errors do not quote unknown lines, which may be parts of a password.
func ParseProperties(text string) (map[string]string, error) {
	props, all := map[string]string{}, properties()
	for _, p := range java.Parse(text) {
		at := p.Line
		name, value := respell(p.Name, p.Value, all)
		_, known := all[name]
		switch {
		case plainSerializer.MatchString(name + "=" + value):
			continue
		case !known && dottedName.MatchString(p.Name) && value != "":
			return nil, fmt.Errorf("line %d: Weir has no client property %s: correct or remove it", at, name)
		case !known:
			return nil, fmt.Errorf("line %d is not NAME=VALUE with a known client property: correct or remove it", at)
		}
		if _, err := checkProperty(anySide, name, value); err != nil {
			return nil, fmt.Errorf("line %d: %w", at, err)
		}
		props[name] = value
	}
	return props, nil
}

// respell returns Weir's name and value for a property of Java's client or librdkafka.
func respell(name, value string, all map[string]property) (string, string) {
	name = def(aliases[name], name)
	switch {
	case name == "bootstrap.servers" || name == "metadata.broker.list":
		return "bootstrap.servers", listenerName.ReplaceAllString(value, "")
	case value == "" && strings.HasSuffix(name, "endpoint.identification.algorithm"):
		return name, "none"
	}
	for _, choice := range all[name].opt.Choices {
		if strings.EqualFold(choice, value) {
			return name, choice
		}
	}
	return name, value
}

// pastedProperties returns what a connection has from its pastedFile, as gather does. The map is never nil.
func pastedProperties(text string) (map[string]string, error) {
	if secret.IsReference(text) { // a job is checked without its secrets, so the file may have anything
		return map[string]string{"bootstrap.servers": text, registryURL: "http://host.invalid", jaasConfig: text}, nil
	}
	file, err := ParseProperties(text)
	props := map[string]string{pastedFile: text}
	for name, value := range file {
		props[name], props[originPrefix+name] = value, pastedFile
	}
	return props, err
}
