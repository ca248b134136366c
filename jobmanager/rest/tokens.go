package rest

import (
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/cluster/token"
)

// Tokens answers GET /tokens.
type Tokens struct {
	Tokens []Token `json:"tokens"`
}

// A Token is one that was given out, without the secret.
type Token struct {
	Name    string     `json:"name"`
	Role    token.Role `json:"role"`
	Created time.Time  `json:"created"`
	Expires time.Time  `json:"expires,omitzero"` // zero: never
}

// A NewToken asks for one, and is the answer to that.
type NewToken struct {
	Name  string        `json:"name"`
	Role  token.Role    `json:"role"`
	For   time.Duration `json:"for_ns,omitempty"` // 0: for ever
	Token string        `json:"token,omitempty"`  // in the answer: it is never told again
}

// Me answers GET /me: who asks.
type Me struct {
	Name string     `json:"name,omitempty"` // "": this cluster asks nobody
	Role token.Role `json:"role"`
	// Known tells whether there is a token of the name that the question has; nil: it has none.
	Known *bool `json:"known,omitempty"`
}

func (m *Mux) me(w http.ResponseWriter, r *http.Request) {
	who, err := m.keeper.Who(said(r))
	if m.keeper.Secret == "" {
		who.Name = ""
	}
	me := Me{Name: who.Name, Role: who.Role}
	if name := r.URL.Query().Get("name"); name != "" {
		known := slices.ContainsFunc(m.keeper.List(), func(t token.Token) bool { return t.Name == name })
		me.Known = &known
	}
	answer(w, me, err)
}

func (m *Mux) tokens(w http.ResponseWriter, _ *http.Request) {
	all := Tokens{[]Token{}}
	for _, t := range m.keeper.List() {
		shown := Token{Name: t.Name, Role: t.Role, Created: time.UnixMicro(t.Created).UTC()}
		if t.Expires != 0 {
			shown.Expires = time.UnixMicro(t.Expires).UTC()
		}
		all.Tokens = append(all.Tokens, shown)
	}
	answer(w, all, nil)
}

func (m *Mux) createToken(w http.ResponseWriter, r *http.Request) {
	var t NewToken
	err := decodeBody(r, &t)
	if err == nil {
		Note(r, "name", t.Name)
		Note(r, "role", string(t.Role))
		t.Token, err = m.keeper.Create(t.Name, t.Role, t.For)
	}
	answer(w, t, err)
}

func (m *Mux) revokeToken(w http.ResponseWriter, r *http.Request) {
	answer(w, struct{}{}, m.keeper.Revoke(r.PathValue("name")))
}
