### States of a customer.

customer-state-active = 正常
customer-state-blocked = 止付
customer-state-deceased = 已故
customer-state-closed = 已销户
