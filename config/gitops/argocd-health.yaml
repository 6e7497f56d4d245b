# A patch of the ConfigMap argocd-cm. It makes Argo CD read the health of policies and pools
# from their conditions. Ready=False is Degraded if it needs your help, otherwise Progressing.
data:
  resource.customizations.health.sluice.dev_RateLimitPolicy: &health |
    local acting = {
      Invalid = true, DomainConflict = true, PoolNotFound = true, NotAllowedByPool = true,
      PublishFailed = true, BuildFailed = true, InvalidCertificateRef = true, InvalidSecretRef = true, Stuck = true,
      WrongNamespace = true, GatewayNotInPool = true, Unsupported = true, Forbidden = true,
      HookConflict = true, PatchDisabled = true, PatchRejected = true, FilterMissing = true,
      FilterOrder = true, AmbiguousRoute = true, TargetNotFound = true, BudgetExceeded = true,
      TableNotAllowed = true, TableMissing = true,
    }
    local health = {status = "Progressing", message = "the manager has not seen this generation"}
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return health
    end
    for _, condition in ipairs(obj.status.conditions or {}) do
      if condition.type == "Ready" then
        health.message = condition.message
        if condition.status == "True" then
          health.status = "Healthy"
        elseif acting[condition.reason] then
          health.status = "Degraded"
        end
      end
    end
    return health
  resource.customizations.health.sluice.dev_EnforcerPool: *health
