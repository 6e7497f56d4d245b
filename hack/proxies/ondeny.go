package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

const factOnDeny = "onDeny sets the status and the body"

// secondAnswer returns the answer to the second request of a new client, whose limit admits one.
func (i instance) secondAnswer(ctx context.Context, prefix string) (*answer, error) {
	a := ask{target: prefix + newID()}
	if _, err := i.expect(ctx, http.StatusOK, a); err != nil {
		return nil, err
	}
	return i.send(ctx, a)
}

func onDeny(ctx context.Context, i instance) error {
	got, err := i.secondAnswer(ctx, "/paid/")
	if err != nil {
		return err
	}
	var body struct{ Error struct{ Message string } }
	if json.Unmarshal([]byte(got.text), &body) != nil || body.Error.Message != "Pay $5 for <more>, s'il vous plaît." ||
		got.StatusCode != http.StatusPaymentRequired || got.Header.Get("X-Should-Retry") != "false" {
		return fmt.Errorf("the denial is %s with %v and %q", got.Status, got.Header, got.text)
	}
	return nil
}

func onDenyNeverAdmits(ctx context.Context, i instance) error {
	got, err := i.secondAnswer(ctx, "/overloaded/")
	if err == nil && got.StatusCode < http.StatusBadRequest {
		return fmt.Errorf("the denial is %s", got.Status)
	}
	return err
}
