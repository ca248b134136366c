package driver

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/secret"
)

// pastedFile is the setting of a connection that holds the text of a whole file of client properties.
const pastedFile = "client.properties"

var (
	propertyLine = regexp.MustCompile(`^([^=:\s]*)\s*[=:]?\s*(.*)$`)
	javaEscape   = regexp.MustCompile(`\\(u[0-9a-fA-F]{4}|.)`)
	dottedName   = regexp.MustCompile(`^[a-z]+(\.[a-z]+)+\s*=`)
	listenerName = regexp.MustCompile(`\w+://`)
	// plainSerializer matches the classes that leave keys and values as the format of a source or sink has them.
	plainSerializer = regexp.MustCompile(`^(key|value)\.(de)?serializer=org\.apache\.kafka\.[\w.]+\.(String|ByteArray)\w+$`)
)

// ParseProperties reads client properties in the format of java.util.Properties, checks them, and resolves aliases.
// Its errors do not quote unknown lines, which may be parts of a password.
func ParseProperties(text string) (map[string]string, error) {
	props, all := map[string]string{}, properties()
	lines := strings.Split(strings.TrimPrefix(text, "\ufeff")+"\n", "\n")
	for i := 0; i < len(lines); i++ {
		line, at := strings.TrimSpace(lines[i]), i+1
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 { // it ends at the empty last line at the latest
			i++
			line = line[:len(line)-1] + strings.TrimSpace(lines[i])
		}
		m := propertyLine.FindStringSubmatch(line)
		name, value := respell(m[1], unescapeJava(m[2]), all)
		_, known := all[name]
		switch {
		case plainSerializer.MatchString(name + "=" + value):
			continue
		case !known && dottedName.MatchString(line):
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

func unescapeJava(text string) string {
	return javaEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if c, _, _, err := strconv.UnquoteChar(escape, 0); err == nil && strings.Contains("tnrfu", escape[1:2]) {
			return string(c)
		}
		return escape[1:]
	})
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
