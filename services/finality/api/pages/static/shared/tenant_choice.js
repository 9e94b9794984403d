// The tenant of a form. It is always visible, and a user with several tenants must choose one.

import { ask } from './api.js'
import { field } from './dialog.js'
import { element, users } from './elements.js'

/**
 * The tenants for which the user can store something.
 * @returns {Promise<string[]>}
 */
export const loadTenants = () => ask('/tenants')

/**
 * The field `tenant`, for a form that creates something.
 * @param {string[]} tenants
 * @param {string} [preferred] The tenant by which the page is filtered.
 */
export const tenantChoice = (tenants, preferred = '') => field('tenant', 'Tenant', 'select', { required: true },
  tenants.length > 1 ? element('option', { value: '' }, 'Choose a tenant') : null,
  tenants.map((value) => element('option', { value, selected: value === preferred }, value)))

/**
 * A dialog's title with the tenant below it, for a form about something that exists.
 * @param {unknown} title
 * @param {string} tenant
 */
export const inTenant = (title, tenant) => [title, ' ', element('span', { class: 'place tenant' }, 'Tenant ', users(tenant))]
