package token

import (
	"encoding/json"
	"errors"
	"strings"
	"time"
)

// SessionLifetime is how long a login lasts.
const SessionLifetime = 12 * time.Hour

const (
	sessionPrefix  = "weirsession_"
	sessionPurpose = "session of a browser"
)

// A session stands for a token, a user or the cluster secret, without revealing it. It is signed and not stored, so every
// job manager accepts it.
type session struct {
	Hash    string `json:"hash,omitempty"` // of the token; empty for the cluster secret
	Expires int64  `json:"expires_us"`
}

// Session returns what a browser keeps in place of a token or the secret that Who accepts. Who accepts the session for
// SessionLifetime, unless it is logged out, the token ends or the secret is retired before that.
func (k *Keeper) Session(credential string) (string, error) {
	who, err := k.Who(credential)
	switch {
	case err != nil:
		return "", err
	case k.Secret == "":
		return "", errors.New("this cluster has no authentication, so it needs no login")
	case strings.HasPrefix(credential, sessionPrefix) || strings.HasPrefix(credential, passPrefix):
		return "", errors.New("a session or the token of a task cannot log in: use an access token")
	}
	if who.Name == secretName {
		return k.newSession("")
	}
	return k.newSession(hash(credential))
}

func (k *Keeper) newSession(hash string) (string, error) {
	text, err := json.Marshal(session{hash, k.now().Add(SessionLifetime).UnixMicro()})
	return sessionPrefix + k.sign(sessionPurpose, text), err
}

// authenticateSession returns whose session it is.
func (k *Keeper) authenticateSession(credential string) (Caller, error) {
	var s session
	switch {
	case !k.verify(sessionPurpose, strings.TrimPrefix(credential, sessionPrefix), &s):
		return Caller{}, errors.New("this session is not of this cluster")
	case k.now().UnixMicro() >= s.Expires:
		return Caller{}, errors.New("this session has expired")
	case k.Book.isLoggedOut(s):
		return Caller{}, errors.New("this session was logged out")
	case s.Hash == "":
		return Caller{Name: secretName, Role: Admin}, nil
	}
	return k.authenticateHash(s.Hash)
}
