package token

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
)

// A Log takes entries while this node leads; cluster.Log is one.
type Log interface {
	Append(entry []byte) (any, error)
}

// A Keeper gives out the tokens of a cluster, and tells who somebody is.
type Keeper struct {
	Book   *Book
	Log    Log
	Secret string      // the cluster's own: who says it is an admin; "": nobody is asked for anything
	Clock  clock.Clock // the wall clock

	// Secrets returns the cluster secrets that are accepted now, in place of Secret. The first is the one to use. It is
	// nil if Secret never changes.
	Secrets func() []string

	// Runs reports whether a task runs that has a Pass; nil: none does.
	Runs func(task string) bool

	// Upgraded returns an error until all job managers know IDs, rotations and logouts; nil: they do.
	Upgraded func() error
}

// A Caller is who asks for something.
type Caller struct {
	Name string
	Role Role
	// ID is never reused, unlike Name. It is empty for the cluster secret, and for tokens that are older than IDs.
	ID     string
	Groups []string // of a user of single sign-on; read only
}

// What a Caller is called who has no token of his own.
const (
	secretName    = "cluster secret"
	anonymousName = "anyone"
)

// tokenPrefix lets people and scanners of repositories see what a token is.
const tokenPrefix = "weir_"

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// secrets returns those that are accepted now. There is at least one if Secret is set.
func (k *Keeper) secrets() []string {
	if k.Secrets != nil {
		all := k.Secrets()
		if len(all) > 0 {
			return all
		}
	}
	return []string{k.Secret}
}

func (k *Keeper) now() time.Time {
	if k.Clock == nil {
		return clock.Wall().Now()
	}
	return k.Clock.Now()
}

func (k *Keeper) checkUpgraded() error {
	if k.Upgraded == nil {
		return nil
	}
	return k.Upgraded()
}

// Create makes a token that counts for so long, 0 being for ever. It is returned this once.
func (k *Keeper) Create(name string, role Role, lifetime time.Duration) (string, error) {
	secret, t, err := k.mint(name, role, lifetime)
	if err != nil {
		return "", err
	}
	if k.checkUpgraded() != nil { // tokens must be available during a rolling upgrade
		return secret, k.append(entry{Create: &t})
	}
	t.ID = "token:" + rand.Text()
	return secret, k.append(entry{Issue: &t})
}

// mint returns a token that is not in the Book yet.
func (k *Keeper) mint(name string, role Role, lifetime time.Duration) (secret string, t Token, err error) {
	switch {
	case k.Secret == "":
		return "", t, errors.New("this cluster asks nobody for a token: start it with --secret-file, which weir ca makes")
	case !validName.MatchString(name):
		return "", t, fmt.Errorf("a token cannot be named %q: take up to 64 letters, digits, and . _ @ - behind the first", name)
	case new(Role).Set(string(role)) != nil:
		return "", t, fmt.Errorf("there is no role %q: want %s", role, role.Type())
	case name == anonymousName && role.Allows(Submitter): // see Rights
		return "", t, fmt.Errorf("the name %s stands for all users of a cluster without a secret: choose another --name", name)
	case lifetime < 0:
		return "", t, fmt.Errorf("a token for %v would never count", lifetime)
	}
	secret = tokenPrefix + rand.Text()
	now := k.now()
	t = Token{Name: name, Role: role, Hash: hash(secret), Created: now.UnixMicro()}
	if lifetime > 0 {
		t.Expires = now.Add(lifetime).UnixMicro()
	}
	return secret, t, nil
}

// ErrNoToken reports a name that no token has.
var ErrNoToken = errors.New("there is no token")

func (k *Keeper) findByName(name string) (Token, error) {
	t, ok := k.Book.findFirst(func(t *Token) bool { return t.Name == name })
	if !ok {
		return t, fmt.Errorf("%w named %q: weir token list has them", ErrNoToken, name)
	}
	return t, nil
}

// Revoke ends a token, or all sessions of a user.
func (k *Keeper) Revoke(name string) error {
	t, err := k.findByName(name)
	if err != nil {
		return err
	}
	return k.append(entry{Revoke: &revokeCommand{Name: name, Hash: t.Hash}})
}

// List returns all tokens by name, also those that expired.
func (k *Keeper) List() []Token { return k.Book.list() }

// IDs returns the present ID of each name.
func (k *Keeper) IDs() map[string]string {
	ids := map[string]string{}
	for _, t := range k.Book.list() {
		ids[t.Name] = t.ID
	}
	return ids
}

func (k *Keeper) append(e entry) error {
	raw, err := json.Marshal(e)
	if err != nil {
		return err
	}
	answer, err := k.Log.Append(cluster.Entry(Machine, raw))
	if err != nil {
		return fmt.Errorf("it is not known whether this was done: ask again: %w", err)
	}
	if reason, ok := answer.(refusal); ok {
		return errors.New(string(reason))
	}
	return nil
}

// Who returns who says a token, or the cluster's secret. The error is why he is nobody.
func (k *Keeper) Who(credential string) (Caller, error) {
	if k.Secret == "" {
		return Caller{Name: anonymousName, Role: Admin}, nil
	}
	if credential == "" {
		return Caller{}, errors.New("you are not logged in")
	}
	if slices.ContainsFunc(k.secrets(), func(s string) bool { return subtle.ConstantTimeCompare([]byte(credential), []byte(s)) == 1 }) {
		return Caller{Name: secretName, Role: Admin}, nil
	}
	if strings.HasPrefix(credential, passPrefix) {
		return k.authenticatePass(credential)
	}
	if strings.HasPrefix(credential, sessionPrefix) {
		return k.authenticateSession(credential)
	}
	if !strings.HasPrefix(credential, tokenPrefix) {
		return Caller{}, errors.New("the token or secret is not valid for this cluster")
	}
	return k.authenticateHash(hash(credential))
}

// authenticateHash returns who has the token with a hash.
func (k *Keeper) authenticateHash(h string) (Caller, error) {
	t, ok := k.Book.findFirst(func(t *Token) bool { return t.hasHash(h) })
	switch {
	case !ok:
		return Caller{}, errors.New("this token was revoked, or is of another cluster")
	case h != t.Hash && k.now().UnixMicro() >= t.Replaced[h]:
		return Caller{}, fmt.Errorf("this token of %s was replaced by a rotation", t.Name)
	}
	return k.callerOf(t)
}

// callerOf returns the holder of a token, unless it has expired.
func (k *Keeper) callerOf(t Token) (Caller, error) {
	if t.expired(k.now().UnixMicro()) {
		return Caller{}, errors.New(t.String())
	}
	return Caller{Name: t.Name, Role: t.Role, ID: t.ID, Groups: t.Groups}, nil
}

// hash needs no salt and no slowness: a token is 128 bits of chance.
func hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}
