{{- define "type" }}
{{- if markdownShouldRenderType . }}
## {{ .Name }}

{{ template "text" .Doc }}
{{- if .EnumValues }}

Values: {{ range $i, $v := .EnumValues }}{{ if $i }}, {{ end }}`{{ $v.Name }}`{{ end }}.
{{- end }}
{{- if .References }}

Used in {{ range $i, $t := .SortedReferences }}{{ if $i }}, {{ end }}{{ markdownRenderTypeLink $t }}{{ end }}.
{{- end }}
{{- template "rules" .Markers }}
{{- /* In a status, every field without "Optional" is always there. */}}
{{- $inStatus := hasSuffix "Status" .Name }}
{{- range .References }}{{ if hasSuffix "Status" .Name }}{{ $inStatus = true }}{{ end }}{{ end }}
{{- if not .IsAlias }}
{{- $fields := list }}
{{- range .Members }}{{ if not (and $.GVK (has .Name (list "kind" "apiVersion" "metadata"))) }}{{ $fields = append $fields . }}{{ end }}{{ end }}
{{- range $fields }}

### `{{ .Name }}`

{{ markdownRenderType .Type }}{{ template "limits" (dict "field" . "inStatus" $inStatus) }}

{{ template "text" .Doc }}
{{- /* The rules of a type of this API stand in its own section. */}}
{{- if or .Type.IsBasic .Type.Imported (and .Type.UnderlyingType .Type.UnderlyingType.Imported) }}{{ template "rules" .Markers }}{{ end }}
{{- end }}
{{- end }}
{{ end }}
{{- end -}}

{{- define "limits" }}
{{- $words := dict "Minimum" "at least %d" "Maximum" "at most %d" "MinLength" "at least %d characters" "MaxLength" "at most %d characters"
  "MinItems" "at least %d entries" "MaxItems" "at most %d entries" "MinProperties" "at least %d fields" "MaxProperties" "at most %d fields" }}
{{- if not (or .inStatus (has "Optional: {}" .field.Validation)) }}, required{{ end }}
{{- with .field.Default }}, default `{{ . }}`{{ end }}
{{- range .field.Validation }}
{{- $limit := splitList ": " . }}
{{- if and (eq (first $limit) "Enum") $.field.Type.IsBasic }}, {{ last $limit | trimAll "[]" | replace " " " or " }}{{ end }}
{{- /* In an array, a length belongs to each entry. */}}
{{- $each := and (hasSuffix "Length" (first $limit)) (hasSuffix " array" (markdownRenderType $.field.Type)) }}
{{- with get $words (first $limit) }}, {{ if $each }}each {{ end }}{{ printf . (last $limit | float64 | int64) | replace "at least 1 characters" "not empty" | replace "at least 1 entries" "at least 1 entry" | replace "at least 1 fields" "not empty" | replace "not empty" (ternary "at least 1 character" "not empty" $each) }}{{ end }}
{{- end }}
{{- end -}}

{{- define "rules" }}
{{- with index . "kubebuilder:validation:XValidation" }}

The API server rejects other values with these messages:
{{ range . }}
- {{ template "text" .Message }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "text" }}{{ . | replace "<" "&lt;" | replace "*" "\\*" }}{{ end -}}
