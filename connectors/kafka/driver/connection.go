package driver

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// ConnectionOptions returns the brokers, the login and the TLS configuration of a named connection, for clients that
// are neither a source nor a sink. The secrets in settings must already be resolved.
func ConnectionOptions(name string, settings map[string]string) ([]kgo.Opt, error) {
	props, err := gather(name, settings, nil)
	if err != nil {
		return nil, err
	}
	return clientOptions(anySide, props, spi.Env{})
}

// FileOptions is ConnectionOptions for the result of ParseProperties.
func FileOptions(props map[string]string) ([]kgo.Opt, error) {
	return clientOptions(anySide, props, spi.Env{})
}

// NamesBrokers reports whether a connection says where its brokers are, or has a file that may. It must then get no
// default brokers, because they would replace those of the file and receive its login.
func NamesBrokers(name string, settings map[string]string) bool {
	prefix := connectionPrefix(name)
	return settings[prefix+"bootstrap.servers"] != "" || settings[prefix+pastedFile] != ""
}

// Brokers returns the bootstrap.servers of a connection as they were set, or else those of its file, or else "".
func Brokers(name string, settings map[string]string, secrets *secret.Store) (string, error) {
	prefix := connectionPrefix(name)
	if own := settings[prefix+"bootstrap.servers"]; own != "" || settings[prefix+pastedFile] == "" {
		return own, nil
	}
	text, err := secrets.Reveal(settings[prefix+pastedFile])
	if err != nil {
		return "", err
	}
	props, err := gather(name, map[string]string{prefix + pastedFile: text}, nil)
	return props["bootstrap.servers"], err
}

// connectionPrefix is where the settings of a named connection stand.
func connectionPrefix(name string) string { return "connections.kafka." + name + "." }

// originPrefix and the name of a property make the key under which gather notes where its value is from: pastedFile,
// or the name or alias by which it was set.
const originPrefix = "origin "

// gather merges the pasted file of the named connection, its other settings, and the declaration's own dotted options.
// The later ones win.
func gather(name string, settings, options map[string]string) (map[string]string, error) {
	var errs []error
	fault := func(err error) { errs = append(errs, fmt.Errorf("kafka connection %q: %w", name, err)) }
	prefix := connectionPrefix(name)
	props, err := pastedProperties(settings[prefix+pastedFile])
	if err != nil {
		fault(fmt.Errorf("%s: %w", pastedFile, err))
	}
	shared := map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		p, ok := strings.CutPrefix(k, prefix)
		if !ok || p == pastedFile {
			continue
		}
		if handled, err := checkProperty(anySide, p, settings[k]); !handled {
			fault(fmt.Errorf("unknown client property %q", p))
		} else if err != nil {
			fault(err)
		}
		shared[p] = settings[k]
	}
	errs = append(errs, override(props, shared), override(props, options))
	if props["bootstrap.servers"] == "" && err == nil {
		errs = append(errs, fmt.Errorf("kafka: no broker is known for connection %q: set %sbootstrap.servers=HOST:PORT", name, prefix))
	}
	return props, errors.Join(errs...)
}

// override sets the client properties among some options. A JAAS configuration replaces the whole earlier login.
func override(props, options map[string]string) error {
	if options[jaasConfig] != "" {
		maps.DeleteFunc(props, func(name, _ string) bool { return jaasOptions[name] != "" })
	}
	all := properties()
	for given, value := range options {
		if _, ok := all[given]; !ok {
			continue
		}
		name := def(aliases[given], given)
		if other, ok := options[name]; ok && other != value {
			return fmt.Errorf("kafka: %s is another name of %s: remove one", given, name)
		}
		props[name], props[originPrefix+name] = value, given
	}
	return nil
}

// bindCredentials lets credential find the secrets behind the properties that gather has merged.
func bindCredentials(props map[string]string, connection string, op dataflow.OperatorID, settings, options map[string]string) {
	for _, name := range slices.Concat(loginProperties, []string{registryURL, registryLogin}) {
		given := props[originPrefix+name]
		from := connectionPrefix(connection) + given
		if _, own := options[given]; own {
			from = secret.OptionName(string(op), given)
		}
		secret.CopyBinding(props, name, settings, from)
	}
}

// credential returns a property, or else the JAAS option that stands for it, as a value that follows the rotation of its
// secret. While a rotated text is not valid or is for other servers, it has the value that it began with.
func credential(props map[string]string, name string) secret.Value {
	switch option := jaasOptions[name]; {
	case option != "" && props[name] == "" && props[jaasConfig] != "":
		return credential(props, jaasConfig).Part(func(text string) string {
			login, err := parseJAAS(text)
			if err != nil {
				login, _ = parseJAAS(props[jaasConfig]) // saslMechanism reports this error
			}
			return login.jaasOptions[option]
		})
	case props[originPrefix+name] == pastedFile:
		first, _ := ParseProperties(props[pastedFile]) // gather reports this error
		return secret.Lookup(props, name, props[pastedFile]).Part(func(text string) string {
			file, _ := ParseProperties(text) // nil if it is not valid
			for _, address := range []string{"bootstrap.servers", registryURL, tokenEndpoint, issuerEndpoint} {
				if secret.WithoutPasswords(file[address]) != secret.WithoutPasswords(first[address]) {
					return props[name]
				}
			}
			return def(file[name], props[name])
		})
	}
	return secret.Setting(props, name)
}
