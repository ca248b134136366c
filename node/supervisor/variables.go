package supervisor

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/taskmanager/process"
)

const (
	variablePrefix   = "AIRFLOW_VAR_"
	connectionPrefix = "AIRFLOW_CONN_"
	storedVariables  = "schedules/airflow/variables/"
	maxVariableName  = 120 // bytes; twice as many are in the name of its object
)

// settings are the variables and connections as one task sees them.
type settings struct {
	values
	client *api.Client
	token  string

	known map[string]string // secrets that the task has read
}

func (s *Supervisor) settingsOf(l *process.Launch) (*settings, error) {
	client, err := s.clientOf(l)
	return &settings{values: values{s.opts.Store, s.opts.Secrets, l.Masker}, client: client, token: l.Env["WEIR_TOKEN"], known: map[string]string{}}, err
}

// authorize fails if the token of the DAG's submitter has been revoked since the task started.
func (s *settings) authorize(ctx context.Context) error {
	if s.token == "" {
		return nil
	}
	_, err := patiently(ctx, func() (api.Me, error) { return s.client.Me(ctx, api.MeParams{}) })
	return err
}

// secret reads a file of the secrets folder, and masks the credentials in it. A cancelled task has no valid token, but
// its on_kill still gets the connections that the task has used.
func (s *settings) secret(ctx context.Context, prefix, key string) (string, bool, error) {
	name := prefix + strings.ToUpper(key)
	value, found, err := s.secrets.Read(name)
	if !found {
		return "", false, err
	}
	if before, seen := s.known[name]; seen && before == value {
		return value, true, nil
	}
	if err := s.authorize(ctx); err != nil {
		return "", false, err
	}
	s.known[name] = value
	s.masker.Add(value, prefix == variablePrefix && process.Sensitive(key))
	if s.masker.Hide(value) != value {
		_, _ = s.secrets.Reveal("secret:" + name) // stored results then have a placeholder; the masker covers the rest
	}
	return value, true, nil
}

// shadowed returns the inherited variables for which there is also a secret. The SDK would prefer the variable.
func (s *settings) shadowed() (names []string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, variablePrefix) && !strings.HasPrefix(name, connectionPrefix) {
			continue
		}
		if _, found, err := s.secrets.Read(name); found || err != nil {
			names = append(names, name)
		}
	}
	return names
}

func variableObject(key string) string { return storedVariables + hex.EncodeToString([]byte(key)) }

// variable returns the value of a variable, or nil.
func (s *settings) variable(ctx context.Context, key string) (*string, error) {
	value, found, err := s.secret(ctx, variablePrefix, key)
	if found || err != nil {
		return &value, err
	}
	if key == "" || len(key) > maxVariableName {
		return nil, nil
	}
	stored, err := s.get(ctx, variableObject(key))
	if stored == nil {
		return nil, err
	}
	value = unquoted(stored)
	s.masker.Add(value, process.Sensitive(key))
	return &value, s.authorize(ctx)
}

// The SDK takes every error of getVariable and getConnection for "not found", and the task would continue with a
// default. Their errors are therefore fatal.

func (x *session) getVariable(ctx context.Context, q *request) (any, error) {
	value, err := x.settings.variable(ctx, q.Key)
	switch {
	case err != nil:
		return nil, fatalError{fmt.Errorf("variable %s: %w", q.Key, err)}
	case value == nil:
		return errorResponse("VARIABLE_NOT_FOUND", q.Key), nil
	}
	return object{"type": "VariableResult", "key": q.Key, "value": value}, nil
}

func (x *session) getConnection(ctx context.Context, q *request) (any, error) {
	name := connectionPrefix + strings.ToUpper(q.ConnID)
	text, found, err := x.settings.secret(ctx, connectionPrefix, q.ConnID)
	var c *connection
	if found {
		c, err = parseConnection(q.ConnID, text)
	}
	switch {
	case err != nil:
		return nil, fatalError{fmt.Errorf("connection %s, from the secret %s: %w", q.ConnID, name, err)}
	case !found:
		fmt.Fprintf(x.launch.Out, "weir: the connection %s is not defined: this task manager has no secret or environment variable %s\n", q.ConnID, name)
		return errorResponse("CONNECTION_NOT_FOUND", q.ConnID), nil
	}
	return c, nil
}

// changeVariable answers PutVariable and DeleteVariable. The SDK only logs their errors, so they are fatal too.
func (x *session) changeVariable(ctx context.Context, q *request) (any, error) {
	if err := x.settings.setVariable(ctx, q.Key, q.Value); err != nil {
		return nil, fatalError{fmt.Errorf("variable %.200s: %w", q.Key, err)}
	}
	return okResponse(), nil
}

// setVariable deletes the variable if it gets no value.
func (s *settings) setVariable(ctx context.Context, key string, value json.RawMessage) error {
	name := variablePrefix + strings.ToUpper(key)
	_, isSecret, err := s.secrets.Read(name)
	_, inherited := os.LookupEnv(name)
	switch err = errors.Join(err, s.authorize(ctx)); {
	case err != nil:
		return err
	case isSecret || inherited:
		return fmt.Errorf("a task cannot change it while the secret or environment variable %s defines it: remove that, and give Variable.get a default", name)
	case key == "" || len(key) > maxVariableName:
		return fmt.Errorf("its name must have 1 to %d bytes", maxVariableName)
	case value == nil || string(value) == "null":
		return s.store.Delete(ctx, variableObject(key))
	}
	return s.put(ctx, variableObject(key), value)
}

// variableKeys lists the variables that tasks have set. Airflow does not list those of a secrets backend either.
func (x *session) variableKeys(ctx context.Context, q *request) (any, error) {
	keys := []string{}
	for info, err := range objstore.All(ctx, x.settings.store, variableObject(q.Prefix), "") {
		if err != nil {
			return nil, err
		}
		key, err := hex.DecodeString(strings.TrimPrefix(info.Key, storedVariables))
		if err != nil {
			return nil, fmt.Errorf("%s is not a variable: %w", info.Key, err)
		}
		keys = append(keys, string(key))
	}
	return object{"type": "VariableKeysResult", "keys": pythonSlice(keys, &q.Offset, new(q.Offset+q.Limit), 1), "total_entries": len(keys)}, nil
}

func (x *session) maskSecret(_ context.Context, q *request) (any, error) {
	var value any
	err := json.Unmarshal(q.Value, &value)
	_, hasNames := value.(map[string]any)
	x.launch.Masker.Add(value, !hasNames && (q.Name == "" || process.Sensitive(q.Name)))
	return nil, err
}

// Lookups implements process.Airflow. Requests and responses are lines of JSON.
func (s *Supervisor) Lookups(ctx context.Context, l *process.Launch) (*os.File, func(), error) {
	settings, err := s.settingsOf(l)
	if err != nil {
		return nil, nil, err
	}
	conn, theirs, err := socketPair(syscall.SOCK_STREAM)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer conn.Close()
		for settings.lookup(ctx, conn) == nil {
		}
	}()
	return theirs, func() {
		cancel()
		conn.Close()
		theirs.Close()
		<-done
	}, nil
}

// lookup answers one request of the stand-in.
func (s *settings) lookup(ctx context.Context, conn io.ReadWriter) error {
	var q struct{ Kind, Name string }
	err := json.NewDecoder(io.LimitReader(conn, 64<<10)).Decode(&q)
	if err != nil {
		return err
	}
	answer := object{}
	if q.Kind == "VAR" {
		answer["value"], err = s.variable(ctx, q.Name)
	} else if text, found, failure := s.secret(ctx, connectionPrefix, q.Name); found || failure != nil {
		answer["value"], err = text, failure
	}
	if err != nil {
		answer = object{"error": err.Error()}
	}
	return json.NewEncoder(conn).Encode(answer)
}
