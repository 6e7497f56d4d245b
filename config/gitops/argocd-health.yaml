# A patch of the ConfigMap argocd-cm. It makes Argo CD read the health of policies and pools
# from their conditions, as Flux does.
data:
  resource.customizations.health.sluice.dev_RateLimitPolicy: &health |
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "the manager has not seen this generation"}
    end
    local status = {}
    local message = {}
    for _, condition in ipairs(obj.status.conditions or {}) do
      -- Argo CD prunes the other policy only once this one is healthy, so it could not revert a failed rename.
      if condition.type == "Ready" and condition.reason == "Superseded" then
        return {status = "Healthy", message = condition.message}
      end
      status[condition.type] = condition.status
      message[condition.type] = condition.message
    end
    if status.Stalled == "True" then
      return {status = "Degraded", message = message.Stalled}
    elseif status.Reconciling == "True" then
      return {status = "Progressing", message = message.Reconciling}
    elseif status.Ready == "True" then
      return {status = "Healthy", message = message.Ready}
    end
    return {status = "Progressing", message = message.Ready}
  resource.customizations.health.sluice.dev_EnforcerPool: *health
