// Package kerberos logs in to a KDC with the files and variables of MIT Kerberos.
//
// Concurrency: all functions may be called at once. Durability: none.
package kerberos

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	krb "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/keytab"
)

// DefaultKeytab returns the keytab that the environment names, or "".
func DefaultKeytab() string { return strings.TrimPrefix(os.Getenv("KRB5_CLIENT_KTNAME"), "FILE:") }

// Login returns a client that renews its tickets until it is destroyed. Without a keytab it uses the ticket cache. The
// principal defaults to the keytab's first.
func Login(keytabFile, principal string) (*krb.Client, error) {
	conf, err := krbconfig.Load(cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf"))
	if err != nil {
		return nil, fmt.Errorf("%w: set KRB5_CONFIG", err)
	}
	noFAST := krb.DisablePAFXFAST(true) // Active Directory does not answer that negotiation
	if keytabFile == "" {
		file := cmp.Or(strings.TrimPrefix(os.Getenv("KRB5CCNAME"), "FILE:"), fmt.Sprint("/tmp/krb5cc_", os.Getuid()))
		cache, err := credentials.LoadCCache(file)
		if err != nil {
			return nil, fmt.Errorf("%w: name a keytab in KRB5_CLIENT_KTNAME, or run kinit with a FILE cache", err)
		}
		return krb.NewFromCCache(cache, conf, noFAST)
	}
	content, err := os.ReadFile(keytabFile)
	if err != nil {
		return nil, err
	}
	keys := keytab.New()
	if keys.Unmarshal(content) != nil || len(keys.Entries) == 0 { // that error would quote the keys
		return nil, fmt.Errorf("%s is not a keytab with keys", keytabFile)
	}
	first := keys.Entries[0].Principal
	name, realm, _ := strings.Cut(cmp.Or(principal, first.String()), "@")
	client := krb.NewWithKeytab(name, cmp.Or(realm, first.Realm), keys, conf, noFAST)
	return client, client.Login()
}
