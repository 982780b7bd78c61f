### Rejected requests, by error code.

error-code-invalid_request = 请求无效
error-code-unauthenticated = 登录凭据无效或已过期
error-code-permission_denied = 没有权限
error-code-approval_required = 须经他人复核
error-code-awaiting_approval = 等待复核
error-code-not_found = 未找到
error-code-unsupported = 节点的版本不支持此请求
error-code-overloaded = 节点繁忙
