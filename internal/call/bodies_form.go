package call

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// Transcriptions and edits of images name their model in a multipart form, and their responses name none.

const modelField = "model"

func readsModel(l *policy.CompiledLimit) bool {
	return l.Prices != nil || l.ResponseCost != nil && l.ResponseCost.Lookups().Uses(expression.UsageModel)
}

// prepareForm sets up b.form, if the request is such a form and a price depends on its model.
func (b *Bodies) prepareForm(limits []*policy.CompiledLimit) {
	contentType := strings.ToLower(request.Find(b.req.HTTP.Headers, "content-type"))
	if strings.HasPrefix(contentType, "multipart/form-data") && slices.ContainsFunc(limits, readsModel) {
		b.form = jsonbody.New([]jsonbody.Field{{Name: modelField}}, b.req.HTTP.Headers)
	}
}

// readForm reads a chunk of the request; set end for the last one. The model stays unknown if servers may disagree about it.
func (b *Bodies) readForm(chunk []byte, end bool) {
	if b.form == nil {
		return
	}
	b.form.Write(chunk)
	if !end {
		return
	}
	b.form.End()
	models := b.form.AppendValues(nil, modelField, canonical.AnySpelling)
	if len(models) == 1 && !b.form.MayLack(modelField) && b.form.RefusalOf([]string{modelField}) == nil {
		b.Model.SetFormModel(models[0])
	}
	b.form = nil
}
