package driver

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
)

// As in Java, a JKS truststore needs no password, but one that is given must be right. TestRealOAuth has keytool's files.
func TestTruststorePassword(t *testing.T) {
	store, certificate := keystore.New(), keystore.Certificate{Type: "X509", Content: []byte("a certificate")}
	if err := store.SetTrustedCertificateEntry("a", keystore.TrustedCertificateEntry{Certificate: certificate}); err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := store.Store(&file, []byte("hazelnut")); err != nil {
		t.Fatal(err)
	}
	want := appendPEM(nil, "CERTIFICATE", certificate.Content)
	for password, opens := range map[string]bool{"hazelnut": true, "": true, "wrong": false} {
		got, err := convertJKS(slices.Clone(file.Bytes()), password, nil)
		if (err == nil) != opens || bytes.Equal(got, want) != opens {
			t.Errorf("with the password %q: got %q, %v", password, got, err)
		}
	}
	if _, err := convertJKS(file.Bytes()[:file.Len()-25], "", nil); err == nil {
		t.Error("a truncated file was accepted")
	}
}
